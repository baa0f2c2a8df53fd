// A document names media types, or ranges such as image/*. This file says what they hold, and which one a file is sent as.

export const anyBytes = 'application/octet-stream'

/** essenceOf returns a media type in lower case, without its parameters. */
export const essenceOf = (type: string) => type.split(';')[0].trim().toLowerCase()

export const isRange = (type: string) => essenceOf(type).includes('*')
export const isJSON = (type: string) => /json/.test(essenceOf(type))
export const isXML = (type: string) => /[/+]xml$/.test(essenceOf(type))
export const isMultipart = (type: string) => essenceOf(type).startsWith('multipart/')
export const isForm = (type: string) => isMultipart(type) || essenceOf(type) === 'application/x-www-form-urlencoded'
export const isTextual = (type: string) =>
  isJSON(type) || isXML(type) || /^text\/|^\*\/\*|\b(yaml|toml|graphql|sql|jwt|javascript|urlencoded)\b/.test(essenceOf(type))

/** covers reports whether a type of the document is this type, or a range with it. */
export const covers = (allowed: string, type: string) => {
  const [start, ...others] = essenceOf(allowed).split('*')
  return others.length ? type.startsWith(start) && type.endsWith(others.at(-1)!) : start === type
}

/** typeOfFile returns the media type to send a file as: its own if that is allowed, or else the first allowed one. It may be ''. */
export const typeOfFile = (file: File, allowed: string[] = []) => {
  const fitting = allowed.find((type) => covers(type, file.type))
  return (fitting ? [fitting] : allowed).find((type) => !isRange(type)) ?? file.type
}

/** typeOfText returns the media type to send a typed body as. */
export const typeOfText = (allowed: string) =>
  isRange(allowed) ? (covers(allowed, 'text/plain') && !covers(allowed, 'application/json') ? 'text/plain' : 'application/json') : allowed
