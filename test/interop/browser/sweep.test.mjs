// The sweep over every form that writes. KEYRAFT_FORMS, a regular expression, chooses some of them.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { launch, quit } from './browser.mjs'
import { decideFirst, removeRow } from './sweep-colleague.mjs'
import { forms } from './sweep-forms.mjs'
import { listForms, operator, sweep } from './sweep.mjs'

before(launch)
after(quit)

test('every form that writes is in the frame and in the sweep', () => {
  const { writing, bare } = listForms()
  assert.deepEqual(writing, [...new Set(Object.keys(forms).map((name) => name.split(':')[0]))].sort())
  assert.deepEqual(bare, ['pages/audit Audit', 'pages/catalogue-try Request', 'pages/explorer Try', 'parts/submit Form'])
})

const chosen = new RegExp(process.env.KEYRAFT_FORMS ?? '')
const swept = [...Object.entries(forms).entries()].filter(([, [name]]) => chosen.test(name))
for (const [i, [name, make]] of swept) test(name, async (t) => sweep(await operator(t), await make(`swept${i}x`)))

test('a colleague is quicker than a dialog', async (t) => {
  const person = await operator(t)
  await person.window.clock.install()
  for (const [i, [name, make]] of swept) {
    const form = await make(`late${i}x`)
    if (!form.opens) continue
    await t.test(`${name}: she decides first`, () => decideFirst(person, form))
    await t.test(`${name}: its row leaves`, async () => removeRow(person, await make(`left${i}x`)))
  }
})
