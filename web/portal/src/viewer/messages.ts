// What the portal's page and the viewer's frame tell each other. The page must not trust the frame.

/** Content is a document, with a note for each operation by its method and path, such as "GET /orders". It opens at `first`. */
export type Content = {
  kind: 'content'
  document: object
  notes: Record<string, string>
  first?: string
  tryLabel?: string
  language: string
}
export type Looks = { kind: 'looks'; scheme: 'light' | 'dark'; colours: Record<string, string> }
export type ToViewer = Content | Looks

export type FromViewer =
  | { kind: 'try'; operation: string }
  | { kind: 'open'; url: string }
  /** In a narrow frame the page scrolls, and not the viewer. 0 means that any height will do. */
  | { kind: 'height'; pixels: number }
