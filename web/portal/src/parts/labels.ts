import type { Key } from '../text/en'
import type { Text } from '../text/text'

/** ofAPIs labels those settings of an API that drafts and warnings name while no form is open. */
const ofAPIs: Partial<Record<string, Key>> = {
  context: 'apis.context',
  address: 'apis.address',
  backend: 'apis.backend_url',
  sandbox_backend: 'apis.sandbox_backend',
  audience: 'catalogue.audience',
  scopes: 'apis.scopes',
  key_managers: 'managers.title',
  subscription: 'subs.policy',
  sandbox: 'subs.sandbox',
  succeeds: 'apis.succeeds',
  keep_host: 'apis.keep_host',
  keep_origin: 'apis.keep_origin',
  encoded_slashes: 'apis.encoded_slashes',
  pass_identity: 'apis.pass_identity',
  pass_preflights: 'apis.pass_preflights',
  open_to: 'subs.open_to',
  any_audience: 'subs.any_audience',
  version: 'cluster.version',
  claim_headers: 'apis.claim_headers',
  token_header: 'apis.token_header',
  access_tokens: 'apis.access_tokens',
  partners: 'catalogue.partners',
  public_docs: 'catalogue.public_docs',
  operations: 'apis.operations',
  plans: 'plans.title',
  visibility: 'catalogue.visibility',
  allow_cookies: 'apis.cookies',
}

const ownLabel = '[class*=-label]:not(:has([class*=-label]))'

/** labelsIn returns the labels of the fields that a form shows now, by their names. */
export const labelsIn = (form: Element) => {
  const fields = [...form.querySelectorAll<HTMLElement>('[data-field]')].toReversed() // the first of a name counts
  return new Map(fields.map((field) => [field.dataset.field!, field.querySelector(ownLabel)?.firstChild?.textContent ?? undefined]))
}
export type Labels = ReturnType<typeof labelsIn>

/** labelOf returns what the portal calls a field of the admin API, if it knows that. */
export const labelOf = (t: Text, name: string) => {
  const label = document.querySelector(`[data-field="${CSS.escape(name)}"] ${ownLabel}`)
  return label?.firstChild?.textContent ?? (ofAPIs[name] && t(ofAPIs[name]))
}

/** withLabels puts labels in the place of the fields that a message of the server names: at its start, or by a name with an underscore. */
export const withLabels = (t: Text, message: string) =>
  message.replace(/^([a-z_]+)(?=: )|(?<=^|\s)[a-z]+(?:_[a-z]+)+(?=[,;:]?(?:\s|$))/g, (name, isPrefix) => {
    const label = labelOf(t, name)
    return !label ? name : isPrefix ? label : t('common.quoted', { text: label })
  })
