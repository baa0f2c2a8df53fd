// Every form of the portal that writes, by its file and component. Each makes its records under the name n, and returns:
//
//   page, opens       where the form is, and the buttons that open its dialog; row is a text of the row that has them
//   prepare, types    what is chosen, and what is typed into which field
//   presses, agrees   its button, and that of a question which follows
//   creates           the list that gains one item; with goesOn, the act has further steps
//   edits, theirs     the record that it changes, and a colleague's change of it; stores is what the user's own leaves there
//   clash             the colleague's change of the user's field, unless 'theirs' can stand for 'mine'
//   once, shows       it shows a secret; the page shows this text in the end
//   about             the row that its dialog stands in, or a function that removes it, unless that is the page's record
//   late, left        what the dialog says if a colleague decides first, and if its row leaves; with needsNoRow, it works then too

import { generateKeyPairSync } from 'node:crypto'
import { address } from '../lib/keyraft.mjs'
import { api } from './sweep.mjs'

const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' }) // so that no keys are fetched
const mine = { Description: 'mine' }
const stores = { description: 'mine' }
const tick = (label) => (person) => person.field(label).check()
const manager = (name) => ({ name, type: 'oidc', issuer: `https://${name}.example`, certificates: { kind: 'pem', value: pem }, registration: false, token_generation: false, out_of_band: false })
const provider = (name) => api('POST', '/identity-providers', { name, issuer: `https://${name}.example`, client_id: 'us' })
const webhook = async (name) => `/webhooks/receivers/${(await api('POST', '/webhooks', { name, url: address, enabled: false })).name}`
const client = (client_id) => api('POST', '/clients', { client_id, grant_types: ['client_credentials'] })
const application = async (name) => `/applications/${(await api('POST', '/applications', { name })).id}`
const key = async (name) => {
  const at = await application(name)
  const { id } = await api('POST', `${at}/keys`, { key_type: 'PRODUCTION', grant_types: ['client_credentials'] })
  return { page: `${at}/${id}`, record: `${at}/keys/${id}` }
}
const subscription = async (name, offer = {}, terms = {}) => {
  await api('POST', '/apis', { name, ...offer })
  const { id } = await api('POST', '/applications', { name })
  const made = await api('POST', '/subscriptions', { api: name, application: id, ...terms })
  return { page: `/apis/${name}?tab=subscriptions`, record: `/subscriptions/${made.id}` }
}
const request = async (name) => {
  const { page, record } = await subscription(name, {}, { state: 'requested' })
  return { page, about: record, opens: ['Review'], late: 'already decided this request. Your decision was not saved.', left: 'withdrawn or deleted' }
}
const metadata = (id) => `<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="${id}"><SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol"><AssertionConsumerService index="0" Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="${id}/acs"/></SPSSODescriptor></EntityDescriptor>`

// settings is the tab Settings of a record that is created with body, and whose description the user edits.
async function settings(list, page, body, theirs, more) {
  await api('POST', list, body)
  const name = body.name ?? body.client_id
  return { page: `${page}/${name}?tab=settings`, edits: `${list}/${name}`, types: mine, stores, theirs, ...more }
}
const dialog = (page, opens, creates, types, more) => ({ page, opens: [opens], presses: 'Create', creates, types, ...more })
const endsLeaked = { opens: ['End the old secret as leaked'], presses: 'End the old secret as leaked', shows: 'End the old secret as leaked' }
const tenant = (page, types, stores, theirs, more) => ({ page, edits: '/tenants/default', types, stores, theirs, ...more })

export const forms = {
  'pages/access Group': async (n) => (await api('POST', '/roles', { name: n }), settings('/groups', '/access/groups', { name: n }, { roles: [n] })),
  'pages/access Role': (n) => settings('/roles', '/access/roles', { name: n }, { keycloak_name: n }),
  'pages/access Scope': (n) => settings('/scopes', '/access/scopes', { name: n }, { display_name: 'theirs' }),
  async 'pages/agents New'(n) {
    const { id } = await api('POST', '/users', { username: n })
    const prepare = async ({ field, window }) => (await field('Owner').fill(n), window.getByRole('option', { name: n }).click())
    return dialog('/agents', 'New agent', '/agents', { Name: id, Purpose: 'counts' }, { prepare, once: true })
  },
  async 'pages/agents Terms'(n) {
    await api('POST', '/users', { username: n })
    const expires_at = Math.floor(Date.now() / 1000) + 86_400
    const { id } = await api('POST', '/agents', { name: n, owner: n, purpose: 'counts', expires_at })
    return { page: `/agents/${id}?tab=settings`, edits: `/agents/${id}`, types: { Purpose: 'mine' }, stores: { purpose: 'mine' }, theirs: { expires_at: expires_at - 3600 } }
  },
  'pages/api-import APIImport'(n) {
    const buffer = Buffer.from(JSON.stringify({ openapi: '3.1.0', info: { title: n, version: '1' }, paths: { '/a': { get: { responses: {} } } } }))
    const prepare = async ({ window, main }) => {
      await window.locator('input[type=file]').setInputFiles({ name: 'api.json', mimeType: 'application/json', buffer })
      await main.getByRole('button', { name: 'Import', exact: true }).waitFor()
    }
    return { page: `/apis/new/import?name=${n}`, prepare, presses: 'Import', creates: '/apis' }
  },
  async 'pages/api-version NewVersionDialog'(n) {
    await api('POST', '/apis', { name: n, context: `/${n}` })
    return dialog(`/apis/${n}`, 'New version', '/apis', { Version: 'v2' }, { presses: 'New version' })
  },
  'pages/api-form APIForm': (n) => settings('/apis', '/apis', { name: n }, { title: 'theirs' }),
  async 'pages/application-key-form ChangeKey'(n) {
    const { page, record } = await key(n)
    const prepare = async ({ field }) => (await field('Scopes').fill('read'), field('Scopes').blur())
    return { page: `${page}?tab=settings`, prepare, edits: record, stores: { scopes: ['read'] }, theirs: { grant_types: ['client_credentials', 'refresh_token'] }, isPut: true }
  },
  async 'pages/application-key-form MapKey'(n) {
    const [at, { client_secret }] = await Promise.all([application(n), client(n)])
    return dialog(at, 'Use an existing client', `${at}/keys`, { 'Client ID': n, 'Client secret': client_secret }, { presses: 'Use an existing client' })
  },
  'pages/applications New': (n) => dialog('/applications', 'New application', '/applications', { Name: n }),
  async 'pages/application-key-form NewKey'(n) {
    const at = await application(n)
    return dialog(at, 'Get a key', `${at}/keys`, {}, { presses: 'Get a key', once: true })
  },
  async 'pages/application-secrets NewSecret'(n) {
    const { page, record } = await key(n)
    return dialog(page, 'New secret', `${record}/secrets`, {}, { once: true })
  },
  async 'pages/application-sharing Offer'(n) {
    const [at] = await Promise.all([application(n), api('POST', '/tenants', { id: n })])
    return { page: `${at}?tab=sharing`, opens: ['Share application'], presses: 'Share application', types: { Tenant: n }, edits: at, stores: { tenants: [n] } }
  },
  async 'pages/catalogue-subscribe Subscribe'(n) {
    await api('POST', '/apis', { name: n })
    return dialog(`/catalogue?api=${n}`, 'Get a key for this API', '/applications', { Name: n }, { goesOn: true, once: true })
  },
  'pages/clients New': (n) => dialog('/clients', 'New client', '/clients', { Name: n }, { once: true }),
  'pages/clients Settings': (n) => settings('/clients', '/clients', { client_id: n }, { access_token_lifetime: 120 }, { types: { Name: 'mine' }, stores: { client_name: 'mine' } }),
  'pages/cluster Join': () => ({ page: '/cluster', opens: ['Add a node'], presses: 'Create join command', logsRepeats: true }),
  async 'pages/cross-app Edit'(n) {
    await client(n)
    return settings('/cross-app-rules', '/cross-app/rules', { name: n, client_id: n, all_users: true, audience: 'https://chat.example' }, { include_email: true })
  },
  'pages/gateways All': (n) => dialog('/gateways', 'Register a gateway', '/gateways', { Name: n }, { once: true }),
  async 'pages/identity-provider EditProvider'(n) {
    await provider(n)
    const theirs = { roles_claim: 'teams', role_mapping: [{ remote: 'ops', local: 'developer' }] }
    return { page: `/identity-providers/provider/${n}?tab=settings`, edits: `/identity-providers/${n}`, types: { 'Button text': 'mine' }, stores: { display_name: 'mine' }, theirs }
  },
  'pages/service-provider EditService': (n) => ({
    page: '/identity-providers/new-application', creates: '/service-providers', types: { 'SAML metadata': metadata(`https://${n}.example`), 'Entity ID': `https://${n}.example` },
  }),
  // It is disabled, or another subject claim would end its tokens, and need a yes.
  'pages/issuers Edit': (n) => settings('/trusted-issuers', '/issuers', { name: n, issuer: `https://${n}.example`, pem, enabled: false }, { one_time: true },
    { types: { 'Subject claim': 'email' }, stores: { subject_claim: 'email' }, clash: { subject_claim: 'name' } }),
  'pages/kerberos Edit': (n) => ({ page: '/kerberos/new', creates: '/kerberos-realms', types: { Realm: `${n.toUpperCase()}.EXAMPLE` } }),
  'pages/key-manager-form ManagerForm': (n) => settings('/key-managers', '/key-managers', manager(n), { display_name: 'theirs' }),
  'pages/key-manager-form NewManagerForm'(n) {
    const prepare = async ({ window, field }) => {
      await window.locator('summary', { hasText: 'More settings' }).click()
      for (const offer of ['Create clients automatically', 'Get test tokens', 'Use existing clients']) await field(offer).uncheck()
    }
    return { page: '/key-managers/new', prepare, creates: '/key-managers', types: { Name: n, Issuer: `https://${n}.example`, 'Other public key': pem } }
  },
  'pages/keys Rotate': () => dialog('/keys', 'Rotate now', '/keys', {}, { presses: 'Rotate now' }),
  'pages/mcp MCPForm': (n) => settings('/apis', '/apis', { name: n, kind: 'mcp', audience: [`https://${n}.example/mcp`] }, { title: 'theirs' }),
  'pages/passwords Settings': (n) => tenant('/passwords', { 'Help text': 'mine' }, { password_help_text: 'mine' }, { password_help_url: `https://${n}.example/` }),
  'pages/plans Edit': (n) => settings('/plans', '/plans/named', { name: n }, { quota: { limit: 7, per: 'day' } }),
  'pages/policy Settings': () => tenant('/policy', { 'ID tokens': '7' }, {}, { session_management: true }, { clash: { id_token_lifetime: 120 } }),
  'pages/registration New': () => dialog('/registration', 'New invitation', '/initial-access-tokens', { 'Number of clients': '2' }, { once: true }),
  'pages/registration Rules': () => ({
    page: '/registration', edits: '/registration-policy', types: { 'Maximum number of clients': '77' }, stores: { max_clients: 77 }, theirs: { max_per_address: 3 }, isPut: true,
  }),
  'pages/revoke Request': async (n) => (await client(n), { page: `/revoke?client_id=${n}`, presses: 'Revoke' }),
  'pages/scim Edit': (n) => settings('/scim-sources', '/scim/sources', { name: n }, { trust_email: true }),
  'pages/sign-up Settings': () => tenant('/users', { 'Sign-ups in an hour from one IP address': '7' }, { sign_up_limit: 7 }, { sign_up_domains: ['partner.example'] }, { opens: ['Sign-up'], clash: { sign_up_limit: 3 } }),
  async 'pages/tenants Looks'(n) {
    await api('POST', '/tenants', { id: n })
    return { page: `/tenants/${n}?tab=settings`, edits: `/tenants/${n}`, types: { 'Display name': 'mine' }, stores: { display_name: 'mine' }, theirs: { hosts: [`${n}.example`] } }
  },
  'pages/tenants New': (n) => dialog('/tenants', 'New tenant', '/tenants', { ID: n }),
  async 'pages/user-links Links'(n) {
    await provider(n)
    const { id } = await api('POST', '/users', { username: n })
    const types = { 'Identity provider': n, 'Subject at the provider': n }
    return { page: `/users/${id}?tab=sign-ins`, types, presses: 'Link', creates: `/users/${id}/credentials` }
  },
  'pages/user-stores Edit': (n) => settings('/user-stores', '/user-stores', { name: n.toUpperCase(), enabled: false, type: 'ldap', urls: ['ldaps://dir.example'], user_base: 'dc=example' },
    { trust_email: true }, { types: { 'User base DN': 'dc=mine' }, stores: { user_base: 'dc=mine' }, clash: { user_base: 'dc=theirs' } }),
  'pages/users New': (n) => dialog('/users', 'New user', '/users', { 'User name': n, Password: 'a long phrase of hers' }),
  async 'pages/user Profile'(n) {
    const { id } = await api('POST', '/users', { username: n })
    return { page: `/users/${id}?tab=settings`, edits: `/users/${id}`, types: { 'Full name': 'mine' }, stores: { name: 'mine' }, theirs: { roles: ['developer'] } }
  },
  'pages/webhooks Edit': (n) => ({ page: '/webhooks/new', creates: '/webhooks', types: { Name: n, URL: address }, once: true }),
  'pages/webhooks Replay': async (n) => ({ page: await webhook(n), opens: ['Replay'], presses: 'Replay' }),
  'pages/webhooks Secret': async (n) => ({ page: await webhook(n), opens: ['New secret'], once: true }),
  'parts/admin-tokens New': async (n) => (await api('POST', '/tenants', { id: n }), dialog(`/tenants/${n}`, 'New admin token', `/tenants/${n}/admin-tokens`, { Purpose: n }, { once: true })),
  async 'parts/api-keys Create'(n) {
    const at = await application(n)
    return dialog(`${at}?tab=api-keys`, 'New API key', `${at}/api-keys`, { Name: n }, { once: true })
  },
  async 'parts/application-settings ApplicationSettings'(n) {
    const at = await application(n)
    return { page: `${at}?tab=settings`, edits: at, types: mine, stores, theirs: { attributes: { floor: '2' } } }
  },
  async 'parts/claim-rules ClientClaims'(n) {
    await client(n)
    const prepare = ({ field }) => field('Token profile').selectOption('wso2')
    return { page: `/clients/${n}?tab=claims`, prepare, presses: 'Update claims', edits: `/clients/${n}`, stores: { access_token_profile: 'wso2' }, theirs: { attributes: { floor: '2' } } }
  },
  'parts/client-secret Expiry': async (n) => (await client(n), {
    page: `/clients/${n}?tab=secrets`, opens: ['Set expiry'], types: { 'Valid until': '2099-01-01T10:00' }, edits: `/clients/${n}`,
  }),
  'parts/client-secret Rotate': async (n) => (await client(n), { page: `/clients/${n}?tab=secrets`, opens: ['New secret'], once: true }),
  async 'parts/hops NewHop'(n) {
    const [from, to] = [`${n}:write`, `${n}:charge`]
    for (const name of [from, to]) await api('POST', '/scopes', { name })
    await Promise.all([client(n), api('POST', '/apis', { name: n, operations: [{ path: '/a', scopes: [from] }, { path: '/b', scopes: [to] }] })])
    const types = { "Caller's scope": from, 'Next scope': to }
    const hops = [{ from, to, from_api: n, to_api: n }]
    return { page: `/clients/${n}?tab=hops`, opens: ['Allow a hop'], types, presses: 'Create', edits: `/clients/${n}`, stores: { hops } }
  },
  async 'parts/subscription-actions ChoosePlan'(n) {
    const plans = [`${n}a`, `${n}b`]
    for (const name of plans) await api('POST', '/plans', { name })
    const { page, record } = await subscription(n, { plans, default_plan: plans[0] })
    return { page, about: record, opens: ['Manage', 'Choose plan'], prepare: ({ field }) => field('Plan').selectOption(plans[1]), edits: record, stores: { plan: plans[1] } }
  },
  async 'parts/subscription-new NewSubscription'(n) {
    const [{ id }] = await Promise.all([api('POST', '/applications', { name: n }), api('POST', '/apis', { name: n })])
    const prepare = async ({ field, window }) => (await field('Application').fill(n), window.getByRole('option', { name: id }).click())
    return dialog(`/apis/${n}?tab=subscriptions`, 'Add a subscription', '/subscriptions', {}, { prepare })
  },
  async 'parts/deprecation DeprecateDialog'(n) {
    await api('POST', '/apis', { name: n })
    return { page: `/apis/${n}`, opens: ['Deprecate'], presses: /^(Deprecate|Save)$/, edits: `/apis/${n}`, stores: { deprecated: true } }
  },
  'parts/dialog Danger: delete': async (n) => (await api('POST', '/plans', { name: n }), { page: `/plans/named/${n}`, opens: ['Delete'], presses: 'Delete', shows: 'Plans', late: 'somebody else has deleted this' }),
  'parts/dialog Danger: disable': async (n) => (await client(n), { page: `/clients/${n}`, opens: ['Disable'], presses: 'Disable', shows: 'disabled' }),
  async 'parts/dialog Danger: regenerate'(n) {
    const at = await application(n)
    const { id } = await api('POST', `${at}/api-keys`, { key_type: 'PRODUCTION' })
    return { page: `${at}?tab=api-keys`, about: `${at}/api-keys/${id}`, opens: ['Regenerate'], presses: 'Regenerate', once: true, shows: 'API keys' }
  },
  async 'parts/dialog Danger: leaked secret of a client'(n) {
    await client(n)
    await api('POST', `/clients/${n}/secret`, {})
    return { page: `/clients/${n}?tab=secrets`, ...endsLeaked }
  },
  async 'parts/dialog Danger: leaked secret of a key'(n) {
    const { page, record } = await key(n)
    await api('POST', `${record}/secrets`, {})
    return { page, ...endsLeaked }
  },
  async 'parts/dialog Danger: block'(n) {
    const { page, record } = await subscription(n)
    return { page, about: record, needsNoRow: true, opens: ['Manage', 'Block'], presses: 'Block', shows: 'blocked' }
  },
  async 'parts/dialog Danger: end a subscription'(n) {
    const { page, record } = await subscription(n)
    return { page, about: record, opens: ['Manage', 'Delete'], presses: 'Delete', shows: 'No subscriptions yet.', late: 'no longer in the list' }
  },
  async 'parts/dialog Danger: purge'(n) {
    await client(n)
    await api('DELETE', `/clients/${n}`)
    const about = () => api('POST', `/clients/${n}/undelete`)
    return { page: `/bin?kind=client&search=${n}`, about, opens: ['Purge'], presses: 'Purge', late: 'no longer in the list' }
  },
  async 'parts/dialog Danger: second factor'(n) {
    const { id } = await api('POST', '/users', { username: n, imported: { totp_secret: 'JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP' } })
    const [factor] = (await api('GET', `/users/${id}/credentials`)).items
    const prepare = async ({ dialog, picture }) => (await dialog.getByText(`${n} can no longer sign in with it`).waitFor(), picture('delete-factor'))
    return { page: `/users/${id}?tab=sign-ins`, about: `/users/${id}/credentials/${factor.id}`, row: 'authenticator', opens: ['Delete'], prepare, presses: 'Delete', late: 'no longer in the list' }
  },
  'parts/review Decide: approve': async (n) => ({ ...(await request(n)), presses: 'Approve', shows: 'active' }),
  'parts/review Decide: decline': async (n) => ({ ...(await request(n)), prepare: (person) => person.button('Decline', person.dialog), presses: 'Decline', shows: 'declined' }),
  'parts/rotation Rotation': () => ({ page: '/cluster', opens: [/^Rotate now: DPoP nonces/], presses: 'Rotate now', creates: '/cluster/keys' }),
  async 'parts/scope-choice ChooseScopes'(n) {
    await api('POST', '/scopes', { name: n })
    const { page, record } = await subscription(n, { operations: [{ path: '/*', scopes: [n] }] }, { scopes: [] })
    return { page, about: record, opens: ['Manage', 'Choose scopes'], prepare: tick(n), edits: record, stores: { scopes: [n] } }
  },
  'parts/signals Signals': async (n) => (await provider(n), {
    page: `/identity-providers/provider/${n}?tab=signals`, presses: 'Apply', edits: `/identity-providers/${n}`, types: { 'Ask the provider again after': '7' }, stores: { recheck_after: 420 }, theirs: { max_unconfirmed: 7200 }, clash: { recheck_after: 600 },
  }),
}
