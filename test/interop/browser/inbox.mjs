// The mails that the server has sent. KEYRAFT_INBOX lists those of an address.

import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

const patience = 60_000 // ms; a bound for a busy machine, not an expectation

// mailsTo returns the mails that have arrived, each with from, subject, body and html.
export const mailsTo = async (to) => (await fetch(`${process.env.KEYRAFT_INBOX}?${new URLSearchParams({ to })}`)).json()

// mailWith waits for a mail that contains the text, and returns its body.
export async function mailWith(to, text) {
  for (const end = Date.now() + patience; Date.now() < end; await pause(50)) {
    const mail = (await mailsTo(to)).find(({ body }) => body.includes(text))
    if (mail) return mail.body
  }
  assert.fail(`${to} got no mail with "${text}"`)
}

export const linkIn = async (to, text) => /^http\S+/m.exec(await mailWith(to, text))[0]
