// People who use the portal with a mouse.

import { mkdirSync } from 'node:fs'
import { address } from '../lib/keyraft.mjs'
import { enter, heading, visit } from './browser.mjs'
import { tab } from './menu.mjs'

const pictures = new URL('../../../build/browser/', import.meta.url).pathname

// stranger returns a person with an empty window. options are those of visit.
export async function stranger(t, options) {
  const window = await visit(t, { reducedMotion: 'reduce', ...options })
  const [main, dialog] = [window.getByRole('main'), window.getByRole('dialog')]
  const person = {
    window, main, dialog,
    field: (label) => window.locator('input, select, textarea').filter({ visible: true }).and(window.getByLabel(new RegExp(`^${label}( \\*)?$`))).last(),
    tab: (name) => tab(window, name),
    toggle: (name) => main.getByRole('switch', { name }),
    row: (text) => main.getByRole('row').filter({ hasText: text }),
    link: (name) => main.getByRole('link', { name, exact: true }).last().click(),
    button: (name, within = main) => within.getByRole('button', { name, exact: true }).last().click(),
    // manage chooses an action from the menu of a subscriber's row.
    async manage(name, row = main) {
      await person.button('Manage', row)
      await person.button(name, row)
    },
    async confirm(name) {
      await person.button(name, dialog)
      await dialog.waitFor({ state: 'detached' })
    },
    async go(path, title) {
      await window.goto(`${address}/portal${path}`)
      await heading(window, title)
    },
    // keepSecret closes the dialog with new credentials, and returns the client's ID and secret.
    async keepSecret() {
      const once = window.getByRole('dialog', { name: 'Client secret' })
      await once.waitFor()
      const [client_id, client_secret] = await once.locator('pre').allInnerTexts()
      await person.confirm('Close')
      return { client_id, client_secret }
    },
    // picture saves four screenshots if KEYRAFT_PICTURES is set: light and dark, on a phone and on a desk.
    async picture(name) {
      if (!process.env.KEYRAFT_PICTURES) return
      mkdirSync(pictures, { recursive: true })
      await window.evaluate(() => scrollTo(0, 0))
      const size = window.viewportSize()
      for (const width of [390, 1280]) {
        await window.setViewportSize({ width, height: 900 })
        for (const colorScheme of ['dark', 'light']) {
          await window.emulateMedia({ colorScheme })
          await window.waitForTimeout(200) // the menu slides
          await window.screenshot({ path: `${pictures}${name}-${width}-${colorScheme}.png`, fullPage: !(await dialog.count()) })
        }
      }
      await window.setViewportSize(size)
    },
  }
  return person
}

// signedIn returns a person who has signed in as the user, or else with the admin token.
export async function signedIn(t, user, options) {
  const person = await stranger(t, options)
  const { window } = person
  if (user) {
    await window.goto(`${address}/portal/login`)
    await enter(window, user)
  } else {
    await window.goto(`${address}/portal`)
    await person.field('Admin token').fill(process.env.KEYRAFT_TOKEN)
    await window.keyboard.press('Enter')
  }
  await heading(window, 'Welcome')
  return person
}

// sender returns a function that calls an API in a person's session.
export const sender = ({ window }) => (method, path, body) => window.evaluate(async ([url, method, body]) => {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
  const answer = await fetch(url, { method, headers: { 'X-Keyraft-Portal': '1', 'Content-Type': type }, body })
  if (!answer.ok) throw new Error(await answer.text())
  return answer.status === 204 ? undefined : answer.json()
}, [address + path, method, JSON.stringify(body)])
