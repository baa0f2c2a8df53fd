import type { Call, FormPart } from './serialize'

// The portal's page sends a real call to an API. Nodes relay nothing.

const mostBytes = 100_000 // of an answer that are read
const patience = 30_000 // ms

export type Answer = { status: number; statusText: string; headers: Headers; text: string; isCut: boolean; ms: number }

const readStart = async (answer: Response) => {
  const reader = answer.body?.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  while (reader && text.length <= mostBytes) {
    const part = await reader.read().catch(() => undefined) // a stream may outlast our patience
    if (!part) return { text, isCut: true }
    if (part.done) return { text, isCut: false }
    text += part.value
  }
  void reader?.cancel()
  return { text: text.slice(0, mostBytes), isCut: Boolean(reader) }
}

const formOf = (parts: FormPart[]) => {
  const form = new FormData()
  for (const { name, value, type } of parts)
    form.append(name, type ? new File([value], typeof value === 'string' ? 'blob' : value.name, { type }) : value)
  return form
}

/** sendTrial sends a call without cookies, and follows no redirect, which gives the status 0. It throws if no answer can be read. */
export const sendTrial = async ({ method, url, headers, body }: Call): Promise<Answer> => {
  const init: RequestInit = {
    method,
    headers,
    body: Array.isArray(body) ? formOf(body) : body,
    credentials: 'omit',
    redirect: 'manual',
    cache: 'no-store',
    referrerPolicy: 'strict-origin',
    signal: AbortSignal.timeout(patience),
  }

  const start = performance.now()
  const answer = await fetch(url, init)
  const ms = performance.now() - start
  return { status: answer.status, statusText: answer.statusText, headers: answer.headers, ms, ...(await readStart(answer)) }
}
