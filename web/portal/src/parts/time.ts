/** localTime writes Unix seconds as the value of a datetime-local input. secondsOf reads such a value. */
export const localTime = (seconds: number) =>
  new Date(seconds * 1000 - new Date(seconds * 1000).getTimezoneOffset() * 60_000).toISOString().slice(0, 16)
export const secondsOf = (text: string) => Math.floor(new Date(text).getTime() / 1000) || 0
