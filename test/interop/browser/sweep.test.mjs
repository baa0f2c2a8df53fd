// The sweep over every form that writes. KEYRAFT_FORMS, a regular expression, chooses some of them.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { launch, quit } from './browser.mjs'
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
for (const [i, [name, make]] of Object.entries(forms).entries()) {
  if (chosen.test(name)) test(name, async (t) => sweep(await operator(t), await make(`swept${i}x`)))
}
