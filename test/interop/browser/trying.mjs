// A developer who sends an operation in the three ways that the catalogue offers.

import { address, newDeveloper } from '../lib/keyraft.mjs'
import { signedIn } from './people.mjs'
import { callsTo, sendUntil } from './published.mjs'
import { clipboard, copy, paste } from './terminal.mjs'

// startTrying returns a developer whose application, Trial, has a production key for an open API. options are those of visit.
export async function startTrying(t, proxy, api, title, options) {
  const person = await signedIn(t, await newDeveloper(), { ...callsTo(proxy), ...clipboard, ...options })
  await person.go(`/catalogue?api=${api}&key`, title)
  await person.field('Name').fill('Trial')
  await person.button('Create', person.dialog)
  const { client_secret } = await person.keepSecret()
  const copyCommand = (within) => copy(within.getByRole('button', { name: /^Cop(y|ied): Command$/ }))

  return Object.assign(person, {
    // open loads the dialog for an operation.
    async open(api, operation) {
      await person.window.goto(`${address}/portal/catalogue?${new URLSearchParams({ api, try: operation })}`)
      await person.field('Call with').and(person.dialog.locator('select')).selectOption({ label: 'Trial · production' })
    },
    // send sends the dialog's call until it gets the status, and returns its token once the answer is complete.
    async send(status = 200) {
      const [issued] = await Promise.all([person.window.waitForResponse((r) => r.url().endsWith('/token')), sendUntil(person, status)])
      await person.dialog.getByRole('button', { name: 'Send', exact: true }).waitFor()
      return (await issued.json()).access_token
    },
    // runDialogs runs the dialog's command in a folder with these files, and then `after`. It returns the output.
    async runDialogs(token, files, after = '') {
      const folded = person.dialog.locator('details:not([open]) > summary', { hasText: 'As a command' })
      if (await folded.count()) await folded.click()
      return paste(t, `${await copyCommand(person.dialog)}\n${after}`, { files, env: { TOKEN: token } }).output
    },
    // runPages closes the dialog, and does the same with the command at the end of the page.
    async runPages({ operation, type, env, files, after = '' }) {
      await person.confirm('Close')
      await person.field('Operation').selectOption(operation)
      if (type) await person.field('Media type').selectOption(type)
      return paste(t, `${await copyCommand(person.main)}\n${after}`, { files, env: { CLIENT_SECRET: client_secret, ...env } }).output
    },
    // save presses a button that saves the answer, and returns the file's name and content.
    async save(button = 'Save the answer') {
      const [download] = await Promise.all([person.window.waitForEvent('download'), person.button(button, person.dialog)])
      return { name: download.suggestedFilename(), content: Buffer.concat(await (await download.createReadStream()).toArray()) }
    },
  })
}

// Each file has bytes that are no text, and a line that looks like a boundary.
const file = (name, mimeType) => ({ name, mimeType, buffer: Buffer.concat([Buffer.from([0xff, 0xd8, 0, 0xfb, 0xff]), Buffer.from(`\r\n--${name}\n`)]) })
export const [jpeg, png] = [file('größe 1.jpg', 'image/jpeg'), file('b.png', 'image/png')]
export const folder = Object.fromEntries([jpeg, png].map(({ name, buffer }) => [name, buffer]))
