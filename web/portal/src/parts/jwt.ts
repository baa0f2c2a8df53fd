/** bytes decodes base64url. */
export const bytes = (text: string) => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), (c) => c.charCodeAt(0))

/** bare returns a token that was pasted with its header or its scheme. */
export const bare = (pasted: string) => pasted.trim().replace(/^(authorization:\s*)?(bearer|dpop)\s+/i, '')

/** partsOf decodes a JWT without verifying it. It returns undefined if the token is not a JWT. */
export const partsOf = (token: string): { header: Record<string, unknown>; payload: Record<string, unknown> } | undefined => {
  const pieces = token.trim().split('.')
  if (pieces.length !== 3) return undefined
  try {
    const [header, payload] = pieces.slice(0, 2).map((p) => JSON.parse(new TextDecoder().decode(bytes(p))))
    return { header, payload }
  } catch {
    return undefined
  }
}
