import { anyBytes } from './media'
import type { Call, FormPart, Upload } from './serialize'

// The browser's FormData gives a part a media type only together with a file name. Many servers then take JSON for an uploaded file,
// while others refuse it without its type. So this file writes the parts itself (RFC 7578).

const quoted = (name: string) => `"${name.replace(/["\r\n]/g, encodeURIComponent)}"`

/** dispositionOf returns the header that names a part, as browsers and curl write it. */
export const dispositionOf = ({ name, value }: FormPart) =>
  `Content-Disposition: form-data; name=${quoted(name)}${typeof value === 'string' ? '' : `; filename=${quoted(value.file.name)}`}`

const contentOf = async (value: string | Upload) => {
  if (typeof value === 'string') return value
  if (!value.encoding) return value.file

  const url = await new Promise<string>((resolve, reject) => {
    const reader = new FileReader()
    reader.onload = () => resolve(reader.result as string)
    reader.onerror = () => reject(reader.error)
    reader.readAsDataURL(value.file)
  })
  const text = url.replace(/^[^,]*,?/, '')
  return value.encoding === 'base64url' ? text.replaceAll('+', '-').replaceAll('/', '_') : text
}

/** encodeBody returns the body of a call as fetch takes it, with the header that a multipart body adds. */
export const encodeBody = async (body: Call['body']): Promise<{ body?: BodyInit; headers: Call['headers'] }> => {
  if (body === undefined) return { headers: [] }
  if (typeof body === 'string' || 'file' in body) return { body: await contentOf(body), headers: [] }

  const boundary = `part${crypto.getRandomValues(new Uint32Array(4)).join('')}`
  const parts = body.parts.map(async (part) => {
    const type = part.type ?? (typeof part.value !== 'string' && anyBytes)
    const head = [`--${boundary}`, dispositionOf(part), ...(type ? [`Content-Type: ${type}`] : []), '', ''].join('\r\n')
    return [head, await contentOf(part.value), '\r\n']
  })
  return {
    body: new Blob([...(await Promise.all(parts)).flat(), `--${boundary}--\r\n`]),
    headers: [['Content-Type', `${body.type}; boundary=${boundary}`]],
  }
}
