// The document of a real FastAPI application is imported, and each operation is called by "Try it" and by both copied commands.
// KEYRAFT_PYTHON is a Python that has fastapi, python-multipart and uvicorn.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import { admin } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { runGateway } from './gateway.mjs'
import { openOperation, viewerOf } from './published.mjs'
import { folder, jpeg, png, startTrying } from './trying.mjs'

before(launch)
after(quit)

async function startApp(t) {
  const app = spawn(process.env.KEYRAFT_PYTHON, [new URL('fastapi_app.py', import.meta.url).pathname], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => app.kill())
  const [port] = await Promise.race([once(app.stdout, 'data'), once(app, 'exit')])
  assert.equal(app.exitCode, null, 'the application has not started')
  return `http://127.0.0.1:${Number(port)}`
}

const hashOf = (bytes) => createHash('sha256').update(bytes).digest('hex')
const seen = ({ name, mimeType, buffer }) => [name, mimeType, hashOf(buffer)]
const owner = { name: 'string', phone: 'string' }

// Each call has what is typed or chosen, and FastAPI's answer. The page's command has no optional values, and takes others from
// `env`. `byPage` is how its answer differs.
const calls = [
  { operation: 'GET /pets', want: { kind: null, tag: null, born_after: null, trace: null } },
  {
    operation: 'GET /pets', optional: true, fill: { kind: 'dog', tag: 'a b,c', born_after: '2020-02-29', 'x-trace': 't1' },
    want: { kind: 'dog', tag: ['a b', 'c'], born_after: '2020-02-29', trace: 't1' }, byPage: { kind: null, tag: null, born_after: null, trace: null },
  },
  { operation: 'GET /owners', optional: true, fill: { limit: '3', tags: 'x,y' }, want: { limit: 3, order: 'name', tags: ['x', 'y'] }, byPage: { limit: 10, tags: [] } },
  {
    operation: 'POST /pets',
    want: { name: 'Rex', kind: 'cat', age: 1, born: '2019-08-24', chip: '00000000-0000-4000-8000-000000000007', price: '0', tags: ['string'], owner, mother: null },
  },
  { operation: 'PATCH /pets/{pet_id}', fill: { pet_id: '7' }, env: { PARAM_PET_ID: '7' }, want: { id: 7, owner } },
  { operation: 'PATCH /pets/{pet_id}', fill: { pet_id: '7', 'Body .*': '' }, env: { PARAM_PET_ID: '7' }, want: { id: 7, owner: null }, byPage: { owner } },
  { operation: 'POST /payments', want: { by: 'card', number: 'string' } },
  {
    operation: 'POST /visits', fill: { reason: 'Zähne & Ohren', urgent: 'true' }, env: { PARAM_REASON: 'teeth' },
    want: { reason: 'Zähne & Ohren', urgent: true, day: null }, byPage: { reason: 'teeth', urgent: false },
  },
  { operation: 'POST /notes', fill: { text: 'hi', tags: 'a,b' }, env: { PARAM_TEXT: 'hi' }, want: { text: 'hi', tags: ['a', 'b'] }, byPage: { tags: null } },
  {
    operation: 'POST /photo', fill: { photo: [jpeg], caption: '@Rex; "größer"' }, env: { PARAM_PHOTO: jpeg.name },
    want: { photo: seen(jpeg), caption: '@Rex; "größer"' }, byPage: { caption: null },
  },
  { operation: 'POST /album', fill: { photos: [jpeg, png] }, env: { PARAM_PHOTOS: png.name }, want: { photos: [seen(jpeg), seen(png)] }, byPage: { photos: [seen(png)] } },
  { operation: 'POST /avatar', fill: { photo: [png] }, env: { PARAM_PHOTO: png.name }, want: { photo: seen(png) } },
  { operation: 'POST /avatar', want: { photo: null } },
  {
    operation: 'POST /report', fill: { title: 'May', photos: [png, jpeg] }, env: { PARAM_TITLE: 'May', PARAM_PHOTOS: png.name },
    want: { title: 'May', photos: [seen(png), seen(jpeg)] }, byPage: { photos: [seen(png)] },
  },
  { operation: 'POST /report', fill: { title: 'May' }, env: { PARAM_TITLE: 'May' }, want: { title: 'May', photos: [] } },
  { operation: 'POST /scan', fill: { photo: [jpeg] }, env: { PARAM_PHOTO: jpeg.name }, want: { photo: hashOf(jpeg.buffer) } },
  { operation: 'PUT /raw', fill: { 'Body .*': [jpeg] }, env: { PARAM_BODY: jpeg.name }, want: { photo: hashOf(jpeg.buffer) } },
]

test('an API of FastAPI', async (t) => {
  const origin = await startApp(t)
  const document = await (await fetch(`${origin}/openapi.json`)).text()
  const { credential } = await admin('POST', '/gateways', { name: 'edge' })
  const { proxy_listen } = await runGateway(t, credential, '--proxy-listen', '127.0.0.1:0', '--allow-backend', origin)
  await admin('POST', '/api-imports', { name: 'pets', document, context: '/pets', address: `http://${proxy_listen}/pets`, subscription: 'open' })
  await admin('PATCH', '/apis/pets', { backend: `${origin}/` })
  const bob = await startTrying(t, `http://${proxy_listen}`, 'pets', 'Pets')

  await t.test('every operation of the document is called below', () => {
    const all = Object.entries(JSON.parse(document).paths).flatMap(([path, item]) => Object.keys(item).map((method) => `${method.toUpperCase()} ${path}`))
    assert.deepEqual(new Set([...calls.map((call) => call.operation), 'GET /passport']), new Set(all))
  })

  await t.test('an optional field has its type and its limits', async () => {
    await bob.go('/catalogue?api=pets', 'Pets')
    await openOperation(bob, 'Add Pet')
    const article = viewerOf(bob).getByRole('article', { name: 'Add Pet' })
    const shown = (await article.innerText()).replace(/\s+/g, ' ')
    const fields = [
      'age integer | null In years minimum: 1', 'born string (date) | null', 'price number | string | null', 'tags array of string | null', 'owner object Owner | null Fields (2)',
    ]
    for (const field of fields) assert.ok(shown.includes(field), `${field} is not in: ${shown}`)
    await bob.picture('fastapi-reference')
  })

  const answerIn = (output) => {
    assert.match(output, /HTTP\/1.1 200 /)
    return JSON.parse(output.split('\r\n\r\n').at(-1))
  }
  for (const { operation, optional, fill = {}, env, want, byPage } of calls) {
    await t.test(`${operation} with ${Object.keys(fill).join(', ') || 'nothing typed'}`, async () => {
      await bob.open('pets', operation)
      if (optional) await bob.dialog.getByText('Optional parameters').click()
      for (const [label, value] of Object.entries(fill)) await (Array.isArray(value) ? bob.field(label).setInputFiles(value) : bob.field(label).fill(value))

      const token = await bob.send()
      assert.deepEqual(JSON.parse(await bob.dialog.locator('pre.answer').first().innerText()), want, 'Try it')
      assert.deepEqual(answerIn(await bob.runDialogs(token, folder)), want, "the dialog's command")
      if (fill.title && fill.photos) await bob.picture('fastapi-files')
      assert.deepEqual(answerIn(await bob.runPages({ operation, env, files: folder })), { ...want, ...byPage }, "the page's command")
    })
  }

  await t.test('a PDF is saved whole', async () => {
    const want = hashOf(Buffer.from(await (await fetch(`${origin}/passport`)).arrayBuffer()))
    await bob.open('pets', 'GET /passport')
    const token = await bob.send()
    const { name, content } = await bob.save()
    assert.deepEqual([name, hashOf(content)], ['rex.pdf', want])
    await bob.picture('fastapi-pdf')

    const after = 'openssl sha256 answer.pdf'
    assert.match(await bob.runDialogs(token, {}, after), new RegExp(want))
    assert.match(await bob.runPages({ operation: 'GET /passport', after }), new RegExp(want))
  })
})
