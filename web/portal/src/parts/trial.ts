import { useMutation } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { essenceOf, isTextual } from './media'
import { encodeBody } from './multipart'
import type { Call } from './serialize'

// The portal's page sends a real call to an API. Nodes relay nothing. The page sets no time limit, since gateways have the API's own.

const mostShown = 100_000 // characters of an answer
const mostKept = 256 * 2 ** 20 // bytes of an answer

export type Answer = {
  status: number
  statusText: string
  headers: Headers
  ms: number
  /** the start of the body, or undefined if that is no text */
  text?: string
  /** the body goes on after `text` */
  isCut: boolean
  /** the body as a file, once no more of it will come */
  saved?: { name: string; content: Blob; isWhole: boolean }
}

/** mayChange reports whether a call with this method may change something, so that sending it twice may do harm. */
export const mayChange = (method: string) => !['GET', 'HEAD', 'OPTIONS', 'TRACE', 'QUERY'].includes(method)

const decode = (text: string) => {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

/** fileNameOf returns the name that an answer asks for (RFC 6266), or else the end of its path. The browser makes that safe. */
const fileNameOf = ({ headers, url }: Response) => {
  const disposition = headers.get('Content-Disposition') ?? ''
  const encoded = /\bfilename\*\s*=\s*utf-8'[^']*'([^;\s]+)/i.exec(disposition)?.[1]
  const [, quoted, bare] = /\bfilename\s*=\s*(?:"((?:\\.|[^"\\])*)"|([^;\s]+))/i.exec(disposition) ?? []
  const last = URL.parse(url)?.pathname.split('/').findLast(Boolean)
  return (encoded && decode(encoded)) || quoted?.replace(/\\(.)/g, '$1') || bare || decode(last ?? 'answer')
}

const decoderFor = (type: string) => {
  try {
    return new TextDecoder(/charset="?([\w-]+)/i.exec(type)?.[1])
  } catch {
    return new TextDecoder() // the browser does not know that character set
  }
}

/** readAnswer reads an answer to its end, and reports its start as that arrives. */
const readAnswer = async (response: Response, ms: number, report: (answer: Answer) => void): Promise<Answer> => {
  const { status, statusText, headers } = response
  const type = headers.get('Content-Type') ?? ''
  const mayBeText = isTextual(type) || !/^(image|audio|video|font)\/|pdf|zip/.test(essenceOf(type))
  const decoder = decoderFor(type)
  const chunks: Uint8Array<ArrayBuffer>[] = []
  let [text, size, isWhole] = ['', 0, !response.body]
  const soFar = (): Answer => {
    const isText = !size || (mayBeText && !/[\0\uFFFD]/.test(text.slice(0, 1000)))
    return { status, statusText, headers, ms, text: isText ? text.slice(0, mostShown) : undefined, isCut: text.length > mostShown }
  }

  report(soFar())
  const reader = response.body?.getReader()
  while (reader && size <= mostKept) {
    const part = await reader.read().catch(() => undefined) // the connection broke, or the user has stopped a stream
    isWhole = Boolean(part?.done)
    if (!part || part.done) break
    chunks.push(part.value)
    size += part.value.length
    if (text.length > mostShown) continue
    text += decoder.decode(part.value, { stream: true })
    report(soFar())
  }
  void reader?.cancel().catch(() => {})
  return { ...soFar(), saved: { name: fileNameOf(response), content: new Blob(chunks, { type: essenceOf(type) }), isWhole } }
}

/** sendTrial sends a call without cookies, and follows no redirect, which gives the status 0. It throws if no answer can be read. */
const sendTrial = async (call: Call, signal: AbortSignal, report: (answer: Answer) => void) => {
  const { body, headers } = await encodeBody(call.body)
  const init: RequestInit = {
    method: call.method,
    headers: [...call.headers, ...headers],
    body,
    credentials: 'omit',
    redirect: 'manual',
    cache: 'no-store',
    referrerPolicy: 'strict-origin',
    signal,
  }

  const start = performance.now()
  const response = await fetch(call.url, init)
  return readAnswer(response, performance.now() - start, report)
}

type Silence = 'stopped' | 'unreachable'
type Authorize = () => Promise<Call['headers']>

/** useTrial sends one call at a time, with the headers that `authorize` gets. `silence` says why a call has no answer. */
export const useTrial = () => {
  const waiting = useRef<AbortController>(undefined)
  const [arriving, setArriving] = useState<Answer>()
  const stop = () => waiting.current?.abort()
  useEffect(() => () => waiting.current?.abort(), [])

  const { data, error, isPending, mutate, reset } = useMutation({
    gcTime: 0, // an answer may be large
    mutationFn: async ({ call, authorize }: { call: Call; authorize: Authorize }) => {
      const { signal } = (waiting.current = new AbortController())
      const headers = [...call.headers, ...(await authorize())]
      return sendTrial({ ...call, headers }, signal, setArriving).catch(() => (signal.aborted ? 'stopped' : 'unreachable') as Silence)
    },
  })
  const send = (call: Call, authorize: Authorize) => {
    setArriving(undefined)
    mutate({ call, authorize })
  }
  const [answer, silence] = typeof data === 'string' ? [undefined, data] : [isPending ? arriving : data]
  return { send, stop, reset, isPending, error, answer, silence }
}
