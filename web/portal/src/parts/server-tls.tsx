import { Textarea } from '@mantine/core'
import type { ComponentProps } from 'react'
import { useText } from '../text/text'

/** ServerTLS holds the TLS settings that key managers, trusted issuers and identity providers share. */
export type ServerTLS = { ca_certificates?: string; client_certificate?: string; client_key?: unknown }
type Values = Record<keyof ServerTLS, string>

/** tlsValues returns the form's values. The server shows a stored key as { set: true }, and the form leaves it empty. */
export const tlsValues = (now: ServerTLS): Values => ({
  ca_certificates: now.ca_certificates ?? '',
  client_certificate: now.client_certificate ?? '',
  client_key: typeof now.client_key === 'string' ? now.client_key : '',
})

/** tlsOf returns the members of a request. An empty key is left out, which keeps the stored one. */
export const tlsOf = ({ ca_certificates, client_certificate, client_key }: Values) => ({
  ca_certificates,
  client_certificate,
  client_key: (client_certificate && client_key) || undefined,
})

/** PemInput takes certificates or a key. Browsers must neither remember a key nor send it to a spelling service. */
export const PemInput = (props: ComponentProps<typeof Textarea>) => (
  <Textarea autosize minRows={2} maxRows={6} autoComplete="off" spellCheck={false} {...props} />
)

export const TLSFields = ({ text, now }: { text: (name: keyof Values) => ComponentProps<typeof Textarea>; now?: ServerTLS }) => {
  const t = useText()
  const isKept = typeof now?.client_key === 'object'
  return (
    <>
      <PemInput label={t('issuers.cas')} description={t('tls.cas_help')} {...text('ca_certificates')} />
      <PemInput label={t('tls.certificate')} description={t('tls.certificate_help')} {...text('client_certificate')} />
      {text('client_certificate').value && (
        <PemInput label={t('tls.key')} placeholder={isKept ? t('managers.secret_kept') : ''} {...text('client_key')} />
      )}
    </>
  )
}
