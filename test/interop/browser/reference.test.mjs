// The catalogue shows what a document says. "Try it" sends that, and the copied command sends the same.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { newDeveloper } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { signedIn } from './people.mjs'
import { callsTo, openOperation, sendUntil, startProxy, tryIt, viewerOf } from './published.mjs'
import { clipboard, copy, paste } from './terminal.mjs'

before(launch)
after(quit)

const cover = `<div style='position:fixed;inset:0'><a href="https://evil.example">Sign in again</a></div>`
const [long, price] = ['1234567890123456789', '10.10'].map(JSON.rawJSON)
const ref = (name) => ({ $ref: `#/components/schemas/${name}` })
const [list, object, file] = [{ type: 'array', items: { type: 'string' } }, { type: 'object' }, { type: 'string', format: 'binary' }]
const parameter = (place) => (name, schema, example, more) => ({ name, in: place, required: true, schema, example, ...more })
const [inQuery, inPath, inHeader] = ['query', 'path', 'header'].map(parameter)
const posts = (type, media) => ({ post: { requestBody: { content: { [type]: media } } } })

const document = {
  openapi: '3.1.0',
  info: { title: 'Birds', version: '1', description: 'Each call returns a List<Bird>.' },
  security: [{ oauth: [] }],
  paths: {
    '/user': { delete: { tags: ['Users'], summary: 'Close my account' } },
    '/users/{id}': { delete: { tags: ['Users'], summary: 'Delete user', parameters: [inPath('id', { type: 'integer' }, long)] } },
    '/tweets': {
      get: {
        tags: ['Tweets'],
        summary: `# List **tweets**\n\n${'- one more `line`\n'.repeat(18)}`,
        description: 'Returns a List<Tweet>, or a `Set<Tweet>`, <b>at once</b>.',
        parameters: [inQuery('<i>q</i>', { type: 'string', enum: ['<u>a</u>'], pattern: '<s>' })],
        responses: { 200: { description: 'A Page<Tweet>', content: { 'application/json': { schema: ref('Tweet') } } } },
      },
    },
    '/styles/{simple}/{label}': {
      get: {
        parameters: [
          inPath('simple', list, ['a', 'b c']), inPath('label', list, [1, 2], { style: 'label', explode: true }),
          inQuery('filter', object, { a: 'b', n: { gt: long } }, { style: 'deepObject' }), inQuery('pipes', list, ['a', 'b'], { style: 'pipeDelimited' }),
          inQuery('spaces', list, ['a', 'b'], { style: 'spaceDelimited' }), inQuery('id', list, [1, 2]), inQuery('csv', list, ['a,b', 'c'], { explode: false }),
          inQuery('point', object, { x: price }), inQuery('path', { type: 'string' }, 'a/b&c', { allowReserved: true }),
          { name: 'json', in: 'query', required: true, content: { 'application/json': { example: { n: long } } } }, inHeader('X-Tags', list, ['a b', 'c']),
        ],
      },
    },
    '/map/{at}': { get: { parameters: [inPath('at', object, { x: 1 }, { style: 'matrix' })] } },
    '/json': posts('application/json', { schema: { allOf: [ref('Money'), ref('Money')] } }),
    '/xml': posts('application/xml', { schema: ref('Money') }),
    '/form': posts('application/x-www-form-urlencoded', {
      schema: { properties: { tags: list, meta: object, raw: object } }, example: { tags: ['a', 'b'], meta: { k: price }, raw: { k: long } }, encoding: { meta: { style: 'deepObject' } },
    }),
    '/upload': posts('multipart/form-data', {
      schema: { required: ['photo'], properties: { photo: file, note: { example: '@a.txt;"x"' }, tags: { ...list, example: ['a', 'b'] }, meta: { example: { n: long, s: 'a"b' } } } },
      encoding: { photo: { contentType: 'image/png' }, meta: { contentType: 'application/json' } },
    }),
    '/name': posts('application/json', { schema: { type: 'string' }, example: '123' }),
    '/user/{device}': { delete: { tags: ['Users'], summary: 'Forget *.key and __id__', parameters: [inPath('device', { type: 'string' }, '.')] } },
    '/bytes': posts('application/octet-stream', {}),
  },
  webhooks: { hatched: { post: { summary: 'An egg has hatched', requestBody: { content: { 'application/json': { schema: ref('Money') } } } } } },
  components: {
    securitySchemes: { oauth: { type: 'openIdConnect' } },
    schemas: {
      Money: { type: 'object', properties: { id: { type: 'integer', example: long }, amount: { type: 'number', example: price } } },
      Tweet: {
        title: cover, type: 'object', required: ['cost'],
        properties: {
          cost: ref('Money'), reply: ref('Tweet'), views: { type: 'integer', maximum: JSON.rawJSON('9223372036854775807') },
          labels: { allOf: [{ type: 'object', additionalProperties: { type: 'string', description: 'A translation' } }] },
        },
      },
    },
  },
}

const swagger = {
  swagger: '2.0', info: { title: 'Eggs', version: '1' }, security: [{ oauth: [] }], securityDefinitions: { oauth: { type: 'oauth2' } },
  paths: {
    '/eggs': {
      post: {
        parameters: [
          ...['csv', 'multi', 'pipes', 'tsv'].map((name) => ({ name, in: 'query', ...list, collectionFormat: name, 'x-example': [1, 2] })),
          { name: 'photo', in: 'formData', type: 'file', required: true },
        ],
      },
    },
  },
}

// readCall returns what a backend makes of a request. The parts of a form are compared, since their boundary is random.
async function readCall({ url, headers, body }) {
  const type = headers['content-type']
  const call = { url: url.replace(/^\/(sandbox|production)/, ''), ...(headers['x-tags'] && { tags: headers['x-tags'] }) }
  if (!type?.startsWith('multipart/')) return { ...call, ...(body && { type, body }) }
  const form = await new Response(body, { headers: { 'content-type': type } }).formData()
  const parts = [...form].map(async ([name, part]) => (typeof part === 'string' ? [name, part] : [name, await part.text(), part.name, part.type]))
  return { ...call, parts: await Promise.all(parts) }
}

test('the page of an API', async (t) => {
  const { backend, publish, proxy } = await startProxy(t, 'edge', '{"id":1234567890123456789,"amount":10.10}')
  await publish('birds', document, { subscription: 'open' })
  await publish('eggs', swagger, { subscription: 'open' })
  const bob = await signedIn(t, await newDeveloper(), { ...callsTo(proxy), ...clipboard })
  await bob.go('/catalogue?api=birds&key', 'Birds')
  await bob.field('Name').fill('Aviary')
  await bob.button('Create', bob.dialog)
  const { client_secret } = await bob.keepSecret()
  await bob.go('/catalogue?api=birds', 'Birds')
  const article = viewerOf(bob).getByRole('article')

  await t.test('text stays text in every field', async () => {
    await openOperation(bob, /^GET List tweets$/)
    await article.getByRole('heading', { name: 'List tweets', exact: true }).waitFor()
    const shown = await article.innerText()
    for (const text of [cover, 'Returns a List<Tweet>, or a Set<Tweet>, at once.', 'A Page<Tweet>', '<i>q</i>', '<u>a</u>', '<s>']) assert.ok(shown.includes(text), text)
    assert.equal(await article.locator('a, u, s, [style*=fixed]').count(), 0)
    await bob.main.getByText('Each call returns a List<Bird>.').waitFor()
  })

  await t.test('a long summary is rendered, a map is a map, and numbers keep their digits', async () => {
    assert.equal(await article.getByRole('listitem').filter({ hasText: /^one more line$/ }).count(), 18)
    const field = (name) => article.locator('.field', { has: bob.window.locator(`> .head > b:text-is("${name}")`) }).last()
    await field('labels').getByText('Fields (1)').click()
    assert.match(await field('labels').innerText(), /any name\s+string\s+A translation/)
    await field('reply').getByText('Fields (4)').click()
    const shown = await article.innerText()
    for (const text of ['maximum: 9223372036854775807', '"id": 1234567890123456789', '"amount": 10.10']) assert.ok(shown.includes(text), text)
    assert.doesNotMatch(shown, /prop0/)
  })

  await t.test('a webhook is shown, and cannot be tried', async () => {
    await openOperation(bob, 'An egg has hatched')
    await article.getByText('amount', { exact: true }).waitFor()
    assert.equal(await article.getByRole('button', { name: 'Try it' }).count(), 0)
  })

  await t.test('a click opens its own operation, and tries that', async () => {
    await openOperation(bob, 'Delete user')
    await article.getByText('DELETE /users/{id}').waitFor()
    await tryIt(bob)
    await bob.button('Get a sandbox key', bob.dialog)
    await sendUntil(bob, 200)
    assert.equal(backend.seen.at(-1).url, '/sandbox/users/1234567890123456789')
    await bob.dialog.getByText('"id": 1234567890123456789, "amount": 10.10').waitFor()
  })

  await t.test('a summary keeps its characters, and a dot in the path sends nothing', async () => {
    await bob.window.goto(`${process.env.KEYRAFT_ADDR}/portal/catalogue?${new URLSearchParams({ api: 'birds', try: 'DELETE /user/{device}' })}`)
    await bob.dialog.getByText('Forget *.key and __id__').waitFor()
    await bob.dialog.getByText('would lead to another address').waitFor()
    assert.ok(await bob.dialog.getByRole('button', { name: 'Send' }).isDisabled())
  })

  const files = { 'a.txt': 'not this one', 'my "bird".txt': 'feathers' }
  const [, [name, content]] = Object.entries(files)
  // assertSent sends a call from the dialog, by the dialog's command, and by the page's.
  const assertSent = async (api, operation, want, { upload } = {}) => {
    await bob.window.goto(`${process.env.KEYRAFT_ADDR}/portal/catalogue?${new URLSearchParams({ api, try: operation })}`)
    if (upload) await bob.field(upload).setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(content) })
    const [sent] = await Promise.all([bob.window.waitForResponse((r) => r.url().endsWith('/token')), sendUntil(bob, 200)])
    assert.deepEqual(await readCall(backend.seen.splice(0).at(-1)), want, 'Try it')

    const run = async (within, env, folder = files) => {
      const command = await copy(within.getByRole('button', { name: /^Cop(y|ied): Command$/ }))
      const output = await paste(t, command, { files: folder, env }).output
      assert.equal(backend.seen.length, 1, `${command}\n${output}`)
      return readCall(backend.seen.pop())
    }
    await bob.dialog.getByText('As a command').click()
    assert.deepEqual(await run(bob.dialog, { TOKEN: (await sent.json()).access_token }), want, "the dialog's command")

    await bob.confirm('Close')
    if (api === 'birds') await bob.field('Operation').selectOption(operation)
    await bob.field('Call with').selectOption({ label: 'Aviary · production' })
    const byPage = await run(bob.main, { CLIENT_SECRET: client_secret, PARAM_PHOTO: 'b.txt', PARAM_BODY: 'b.txt' }, { 'b.txt': content })
    assert.deepEqual(byPage, JSON.parse(JSON.stringify(want).replace(JSON.stringify(name), '"b.txt"')), "the page's command")
  }

  await t.test('parameters follow style and explode', () => assertSent('birds', 'GET /styles/{simple}/{label}', {
    url: '/styles/a,b%20c/.1.2?filter%5Ba%5D=b&filter%5Bn%5D%5Bgt%5D=1234567890123456789&pipes=a%7Cb&spaces=a%20b&id=1&id=2&csv=a%2Cb,c&x=10.10'
      + '&path=a/b%26c&json=%7B%22n%22%3A1234567890123456789%7D',
    tags: 'a b,c',
  }))

  await t.test('a body keeps its digits', async () => {
    await assertSent('birds', 'POST /name', { url: '/name', type: 'application/json', body: '"123"' })
    await assertSent('birds', 'POST /json', { url: '/json', type: 'application/json', body: '{\n  "id": 1234567890123456789,\n  "amount": 10.10\n}' })
    await assertSent('birds', 'POST /xml', { url: '/xml', type: 'application/xml', body: '<Money>\n  <id>1234567890123456789</id>\n  <amount>10.10</amount>\n</Money>\n' })
  })

  await t.test('a form follows its encoding', () => assertSent('birds', 'POST /form', {
    url: '/form', type: 'application/x-www-form-urlencoded', body: 'tags=a&tags=b&meta%5Bk%5D=10.10&raw=%7B%22k%22%3A1234567890123456789%7D',
  }))

  await t.test('a file is sent as a part, and as the body', async () => {
    const parts = [['photo', content, name, 'image/png'], ['note', '@a.txt;"x"'], ['tags', 'a'], ['tags', 'b'], ['meta', '{"n":1234567890123456789,"s":"a\\"b"}']]
    await assertSent('birds', 'POST /upload', { url: '/upload', parts }, { upload: 'photo' })
    await assertSent('birds', 'POST /bytes', { url: '/bytes', type: 'application/octet-stream', body: content }, { upload: 'Body .*' })
  })

  await t.test('Swagger 2 has its own formats', () => assertSent('eggs', 'POST /eggs', {
    url: '/eggs?csv=1,2&multi=1&multi=2&pipes=1%7C2&tsv=1%092', parts: [['photo', content, name, 'text/plain']],
  }, { upload: 'photo' }))

  await t.test('a matrix is written as such, although gateways take it for an ambiguous path', async () => {
    await bob.go(`/catalogue?${new URLSearchParams({ api: 'birds', try: 'GET /map/{at}' })}`, 'Birds')
    await bob.dialog.getByText(`GET ${proxy}/birds/map/;at=x,1`).waitFor()
  })

  await t.test('a value that is no JSON is refused at its field', async () => {
    await bob.go(`/catalogue?${new URLSearchParams({ api: 'birds', try: 'GET /styles/{simple}/{label}' })}`, 'Birds')
    await bob.field('filter').fill('{"a":')
    await bob.dialog.getByText('This is not JSON.').waitFor()
    assert.ok(await bob.dialog.getByRole('button', { name: 'Send' }).isDisabled())
  })
})
