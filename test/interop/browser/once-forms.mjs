// The forms of the login and account pages, for once.mjs. Each has:
//
//   id         its data-form in the template
//   prepare    what comes before it, once
//   open       brings a tab to it
//   fill       types into it
//   button     sends it
//   done       what the page then says; secondTab, if a second tab says something else
//   expired    what it says instead if it is over an hour old
//   count      how often it has been carried out, by what is stored

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { address, admin, newUser, signIn } from '../lib/keyraft.mjs'
import { page, startApp } from './app.mjs'
import { enter, heading, press } from './browser.mjs'
import { addAuthenticator, openAccount, plugPasskeys, scan } from './factors.mjs'
import { linkIn, mailWith, mailsTo } from './inbox.mjs'
import { newBank, newDevice } from './waiting.mjs'

let app, trusted, tv, bank

// startKindApp is an application that says "Signed in" again when its user comes back to the same answer.
async function startKindApp(members) {
  const kind = await startApp(members)
  const serve = kind.serve
  kind.serve = async (request, response) => {
    const state = new URL(request.url, kind.url).searchParams.get('state')
    if (kind.begun.has(state)) return serve(request, response)
    return response.writeHead(200, { 'content-type': 'text/html' }).end(page('Signed in'))
  }
  return kind
}

export async function startWorld() {
  await admin('PATCH', '/tenants/default', { sign_up: 'open', sign_up_limit: 100 })
  await admin('POST', '/identity-providers', { name: 'corp', issuer: `${address.replace('localhost', '127.0.0.1')}/t/corp`, client_id: 'us' }) // nobody signs in there
  app = await startKindApp()
  trusted = await startKindApp({ skip_consent: true })
  tv = await newDevice()
  bank = await newBank()
}
export const stopWorld = () => Promise.all([app.close(), trusted.close()])

const next = 'another phrase of mine'
const saved = 'Your changes are saved.'
const account = 'Where you are signed in.'
const tooLong = 'This login has taken too long.'
const unsaved = 'That page had expired, so nothing was changed.'

const at = (path) => (window) => window.goto(address + path)
const signedIn = (window, { user }) => openAccount(window, user)
const list = async (user, what) => (await admin('GET', `/users/${user.id}/${what}`)).items
const sessions = async ({ user }) => (await list(user, 'sessions')).length
const credentials = (kind) => async ({ user }) => (await list(user, 'credentials')).filter((c) => c.kind === kind).length
const signOut = (window) => window.context().clearCookies()

// writes counts the audit log's rows in which the user herself, or her link, has changed her record.
const writes = async ({ user }) =>
  (await admin('GET', `/audit?kind=user&target=${user.username}`)).items.filter(({ actor }) => /^user |link$/.test(actor)).length

async function mails(to, text) {
  await mailWith(to, text)
  return (await mailsTo(to)).filter(({ body }) => body.includes(text)).length
}

// codeSets counts the different recovery codes that the pages have shown. Only the first may be stored.
async function codeSets(story, window) {
  const stored = (await list(story.user, 'credentials')).find(({ kind }) => kind === 'recovery')?.id
  const shown = await window.locator('.codes code').allInnerTexts()
  story.sets ??= new Set()
  story.ids ??= new Set()
  if (shown.length) story.sets.add(shown.join())
  if (stored !== story.oldCodes) story.ids.add(stored)
  assert.equal(story.ids.size, story.sets.size, 'the stored codes are not those that were shown')
  return story.sets.size
}

async function typeLogin(window, { user }) {
  await window.getByLabel('User name').fill(user.username)
  await window.getByLabel('Password', { exact: true }).fill(user.password)
}

async function typeNewPassword(window) {
  await window.getByLabel('New password', { exact: true }).fill(next)
  await window.getByLabel('Confirm new password').fill(next)
}

async function afterPassword(window, { user }) {
  await window.goto(`${address}/account`)
  await enter(window, user)
}

// scanAndReload also checks that a reload, and another tab, show the secret that she has scanned.
async function scanAndReload(window, story) {
  await window.waitForLoadState()
  story.phone ??= await scan(window)
  await window.reload()
  assert.deepEqual((await scan(window)).key, story.phone.key)
}

// Her app shows one code for half a minute, so both tabs get the same.
const typeCode = (label) => (window, story) => window.getByLabel(label, { exact: true }).fill(story.code ??= story.phone.code())

async function withAuthenticator(window, story) {
  await openAccount(window, story.user)
  story.phone = await addAuthenticator(window)
}

// plug gives a tab the user's device, with the passkeys that it has by now.
async function plug(window, story) {
  story.device = await plugPasskeys(window, { keys: await story.device?.keys() })
}

async function withPasskey(window, story) {
  await openAccount(window, story.user)
  await plug(window, story)
  await window.goto(`${address}/account/passkey`)
  await press(window, 'Add')
  await heading(window, 'Your account')
  await admin('DELETE', `/users/${story.user.id}/logins`)
  await signOut(window)
  story.plugged = window
}
const usePasskey = (window, story) => window === story.plugged || plug(window, story)

const newAgent = (owner) => admin('POST', '/agents', {
  name: `agent-${randomUUID()}`, owner: owner.username, purpose: 'Counts', scope: 'read', expires_at: new Date(Date.now() + 86_400_000).toISOString(),
})

async function allow(window, url) {
  await window.goto(url)
  await press(window, 'Allow')
}

const revoked = async ({ user }) => (await list(user, 'consents')).length ? 0
  : (await admin('GET', `/audit?kind=consent&actor=${user.username}`)).items.length

// decided counts the tokens that a waiting client has got.
async function decided(story) {
  story.tokens ??= 0
  if ((await story.asked.poll()).sub) story.tokens++
  return story.tokens
}

async function enterDeviceCode(window, story) {
  await window.goto(story.asked.verification_uri_complete)
  await press(window, 'Continue')
}

async function withDevice(window, story) {
  await openAccount(window, story.user)
  story.asked = await tv.begin()
}

const newAddress = (story) => story.address ??= `${randomUUID()}@example.com`

export const forms = [
  { id: 'login', name: 'sign in at the account page', open: at('/account'), fill: typeLogin, button: 'Sign in', done: account, count: sessions },
  { id: 'login', name: 'sign in at an application', open: (window) => window.goto(trusted.start()), fill: typeLogin, button: 'Sign in',
    done: 'Signed in', expired: tooLong, count: sessions },
  { id: 'passkey', name: 'sign in with a passkey', script: true, prepare: withPasskey, open: at('/account'), fill: usePasskey,
    button: 'Use a passkey', done: account, expired: tooLong, count: sessions },
  { id: 'passkey', name: 'a passkey as the second factor', script: true, prepare: withPasskey, open: afterPassword, fill: usePasskey,
    button: 'Use a passkey', done: account, expired: tooLong, count: sessions },
  {
    id: 'factor', name: 'a code as the second factor',
    async prepare(window, story) {
      await withAuthenticator(window, story)
      await admin('DELETE', `/users/${story.user.id}/logins`)
      await signOut(window)
    },
    open: afterPassword, fill: typeCode('Code'), button: 'Continue', done: account, expired: tooLong, count: sessions,
  },
  {
    id: 'setup', name: 'set up an authenticator during a login', user: { second_factor: true },
    async open(window, story) {
      await afterPassword(window, story)
      await scanAndReload(window, story)
    },
    fill: typeCode('6-digit code'), button: 'Confirm', done: 'Keep these codes', secondTab: account, expired: tooLong, count: codeSets,
  },
  { id: 'setup-passkey', name: 'set up a passkey during a login', script: true, user: { second_factor: true }, open: afterPassword,
    fill: (window) => plugPasskeys(window), button: 'Add a passkey', done: 'Keep these codes', secondTab: 'Two-step verification',
    expired: tooLong, count: codeSets },
  { id: 'new-password', name: 'a password that must be changed', user: { must_change_password: true }, open: afterPassword,
    fill: typeNewPassword, button: 'Set the password', done: account, secondTab: 'You had already chosen a password', expired: tooLong,
    count: writes },
  { id: 'decision', name: 'consent', prepare: signedIn, open: (window) => window.goto(app.start()), button: 'Allow', done: 'Signed in',
    expired: tooLong, count: async ({ user }) => (await list(user, 'consents')).length },
  { id: 'device', name: "a device's code", prepare: withDevice, open: (window, { asked }) => window.goto(asked.verification_uri_complete),
    button: 'Continue', done: 'Allow access?', expired: 'This code is unknown or has expired.',
    count: (_, window) => window.getByRole('button', { name: 'Allow' }).count() }, // it stores nothing
  { id: 'decision', name: 'allow a device', prepare: withDevice, open: enterDeviceCode, button: 'Allow', done: 'Access allowed',
    expired: tooLong, count: decided },
  {
    id: 'decision', name: 'allow a pending request',
    async prepare(window, story) {
      await openAccount(window, story.user)
      story.asked = await bank.begin(story.user)
    },
    open: at('/requests'), button: 'Allow', done: 'Access allowed', secondTab: 'This request was already decided', expired: tooLong, count: decided,
  },
  { id: 'logout', name: 'sign out', prepare: signedIn, open: at('/oauth2/logout'), button: 'Sign out', done: 'You are signed out',
    count: async (story) => 1 - await sessions(story) },

  { id: 'forgot', name: 'ask for a reset', isOpenToAll: true, open: at('/forgot'), button: 'Send link', done: 'a link is on its way',
    fill: (window, { user }) => window.getByLabel('User name or e-mail address').fill(user.username),
    count: ({ user }) => mails(user.email, 'asked for a new password') },
  {
    id: 'new-password', name: 'a reset that began at an application',
    async prepare(window, story) {
      await window.goto(trusted.start())
      await press(window, window.getByRole('link', { name: 'Forgot password?' }))
      await window.getByLabel('User name or e-mail address').fill(story.user.username)
      await press(window, 'Send link')
      story.link = await linkIn(story.user.email, 'asked for a new password')
    },
    open: (window, { link }) => window.goto(link), fill: typeNewPassword, button: 'Set the password', done: 'Back to the application',
    expired: 'This link does not work', count: writes,
  },
  { id: 'sign-up', name: 'ask for an account', isOpenToAll: true, open: at('/sign-up'), button: 'Send link', done: 'A mail is on its way.',
    fill: (window, story) => window.getByLabel('E-mail address').fill(newAddress(story)), count: (story) => mails(story.address, '/sign-up/account') },
  {
    id: 'new-account', name: 'create an account',
    async prepare(_, story) {
      await fetch(`${address}/sign-up`, { method: 'POST', body: new URLSearchParams({ email: newAddress(story) }) })
      story.link = await linkIn(story.address, '/sign-up/account')
    },
    open: (window, { link }) => window.goto(link),
    async fill(window) {
      await window.getByLabel('Your name').fill('Grace Hopper')
      await window.getByLabel('Password', { exact: true }).fill(next)
      await window.getByLabel('Repeat the password').fill(next)
    },
    button: 'Create the account', done: 'Your account is created',
    count: async (story) => (await admin('GET', `/users?username=${story.address}`)).items.length,
  },

  {
    id: 'password', name: 'change the password', prepare: signedIn, open: at('/account/password'),
    async fill(window, { user }) {
      await window.getByLabel('Current password').fill(user.password)
      await typeNewPassword(window)
    },
    button: 'Change', done: saved, expired: unsaved, count: writes,
  },
  {
    id: 'authenticator', name: 'add an authenticator', prepare: signedIn,
    async open(window, story) {
      await window.goto(`${address}/account/authenticator`)
      await scanAndReload(window, story)
    },
    fill: typeCode('6-digit code'), button: 'Confirm', done: 'Authenticator added.', expired: unsaved, count: credentials('totp'),
  },
  { id: 'add-passkey', name: 'add a passkey', script: true, prepare: signedIn, open: at('/account/passkey'), fill: (window) => plugPasskeys(window),
    button: 'Add', done: saved, expired: unsaved, count: credentials('passkey'), actsOfTwoTabs: 2 }, // she has made two
  { id: 'first-codes', name: 'the first recovery codes', prepare: withAuthenticator, open: at('/account'), button: 'Create recovery codes',
    done: 'Keep these codes', expired: unsaved, count: codeSets },
  {
    id: 'codes', name: 'new recovery codes',
    async prepare(window, story) {
      await withAuthenticator(window, story)
      await press(window, 'Create recovery codes')
      story.oldCodes = (await list(story.user, 'credentials')).find(({ kind }) => kind === 'recovery').id
    },
    open: at('/account/recovery'), button: 'Create new codes', done: 'Keep these codes', expired: unsaved, count: codeSets,
  },
  {
    id: 'remove', name: 'remove an authenticator', prepare: withAuthenticator,
    open: async (window, { user }) => window.goto(`${address}/account/remove?id=${(await list(user, 'credentials'))[0].id}`),
    button: 'Remove', done: saved, expired: unsaved, count: async (story) => 1 - await credentials('totp')(story),
  },
  {
    id: 'disconnect', name: 'remove a connected account',
    async prepare(window, story) {
      await admin('POST', `/users/${story.user.id}/links`, { provider: 'corp', subject: randomUUID() })
      await openAccount(window, story.user)
    },
    open: at('/account'), button: 'Remove', done: saved, expired: unsaved, count: async (story) => 1 - await credentials('external')(story),
  },
  { id: 'email', name: 'ask to verify an address', prepare: signedIn, open: at('/account/email'), button: 'Send link', done: 'A link is on its way.',
    fill: (window, story) => window.getByLabel('E-mail address').fill(newAddress(story)), expired: unsaved,
    count: async ({ user }) => (await admin('GET', `/audit?action=send&actor=${user.username}`)).items.length },
  {
    id: 'verify', name: 'verify an address', user: { email_verified: false },
    async prepare(window, story) {
      await openAccount(window, story.user)
      await admin('POST', `/users/${story.user.id}/mail`, { kind: 'verification' })
      story.link = await linkIn(story.user.email, '/account/verify')
    },
    open: (window, { link }) => window.goto(link), button: 'Verify address', done: 'E-mail address verified.', expired: unsaved, count: writes,
  },
  {
    id: 'sessions', name: 'sign out everywhere else',
    async prepare(window, { user }) {
      await signIn(trusted.start(), user)
      await openAccount(window, user)
    },
    open: at('/account'), button: 'Sign out everywhere else', done: 'You are signed out everywhere else.',
    count: async (story) => 2 - await sessions(story),
  },
  {
    id: 'consents', name: 'revoke a consent',
    async prepare(window, { user }) {
      await openAccount(window, user)
      await allow(window, app.start())
    },
    open: at('/account'), button: 'Revoke access', done: saved, count: revoked,
  },
  {
    id: 'agents', name: 'stop an agent',
    async prepare(window, story) {
      story.agent = await newAgent(story.user)
      await openAccount(window, story.user)
    },
    open: at('/account'), button: 'Stop', done: saved,
    count: async ({ user }) => (await admin('GET', `/audit?kind=agent&actor=${user.username}`)).items.length,
  },
  {
    id: 'allowed-agents', name: "revoke the access of another's agent",
    async prepare(window, { user }) {
      const { client_id } = await newAgent(await newUser())
      await admin('PATCH', `/clients/${client_id}`, { grant_types: ['authorization_code'], redirect_uris: [`${app.url}/cb`] })
      await openAccount(window, user)
      await allow(window, app.start({ client_id, scope: 'read' }))
    },
    open: at('/account'), button: 'Revoke access', done: saved, count: revoked,
  },
]
