// "Try it" sends each media type that a document allows, keeps what was typed, and says what has become of a call.

import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { admin } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { openOperation, tryIt, viewerOf } from './published.mjs'
import { folder, jpeg, png, startTrying } from './trying.mjs'

before(launch)
after(quit)

const [text, binary] = [{ type: 'string' }, { type: 'string', format: 'binary' }]
const named = { type: 'object', required: ['name'], properties: { name: { type: 'string', example: 'Rex' } } }
const takes = (content, required) => ({ post: { requestBody: { content, required } } })
const form = (properties, encoding, type = 'multipart/form-data') => takes({ [type]: { schema: { type: 'object', properties }, encoding } }, true)
const gives = (...types) => ({ get: { responses: { 200: { description: 'OK', content: Object.fromEntries(types.map((type) => [type, {}])) } } } })

const html = `<p>See <a href="https://docs.example/a?b=1&amp;c" style="position:fixed" onclick="alert(1)">the <b>guide</b></a>, <A HREF='https://docs.example/d'>this</A>
and <a href="javascript:alert(1)">not that</a>. It costs 5&nbsp;&euro; for a List<B>.</p>
<ol start="3"><li>Ask<ul><li>nicely</ul><li>Wait</ol>

<table><caption>Limits</caption>
<tr><th>Plan</th><th>Calls</th></tr>

<tr><td colspan="2">none</td></tr>
</table>

In a sentence, <a href="https://docs.example/e">**bold** words</a> link too, and <code>a &lt; b</code> is code.`

const document = {
  openapi: '3.1.0',
  info: { title: 'Kennel', version: '1' },
  security: [{ oauth: [] }],
  components: { securitySchemes: { oauth: { type: 'openIdConnect' } }, schemas: { Named: named } },
  paths: {
    '/dogs': takes({ 'application/json': { schema: named }, 'application/xml': { schema: { $ref: '#/components/schemas/Named' } }, 'image/png': {}, 'image/jpeg': {}, 'multipart/form-data': { schema: named } }),
    '/picture': takes({ 'image/*': {} }),
    '/table': takes({ 'text/csv': { schema: text, example: 'a,b' } }),
    '/lines': takes({ 'application/x-ndjson': { schema: { type: 'array', minItems: 2, items: named } } }),
    '/encoded': takes({ 'image/png': { schema: { type: 'string', contentEncoding: 'base64url' } } }),
    '/parts': form({
      bare: {}, many: { type: 'array', items: {} }, photo: { description: 'Of the dog' }, typed: { contentMediaType: 'image/png' },
      optional: { type: ['string', 'null'], contentMediaType: 'application/octet-stream' }, encoded: { type: 'string', contentMediaType: 'image/png', contentEncoding: 'base64' },
    }, { photo: { contentType: 'image/png, image/jpeg' } }),
    '/related': form({ meta: { ...named, example: { name: 'Rex' } }, photo: binary }, undefined, 'multipart/related'),
    '/free': takes({ 'application/x-www-form-urlencoded': { schema: { type: 'object', additionalProperties: text } } }),
    // springdoc writes a JSON part without an encoding, and Pageable as one object.
    '/spring': {
      post: {
        parameters: [{ name: 'pageable', in: 'query', required: true, schema: { type: 'object' }, example: { page: 0, sort: ['name,asc', 'age'] } }],
        requestBody: { content: { 'multipart/form-data': { schema: { required: ['dog', 'photo'], properties: { dog: { $ref: '#/components/schemas/Named' }, photo: binary } } } } },
      },
    },
    // A Swagger 2 body without consumes is converted to this.
    '/converted': takes({ '*/*': { schema: named } }),
    '/slow': { ...takes({ 'application/json': { schema: named } }), ...gives('application/json') },
    '/events': gives('text/event-stream'),
    '/report': gives('text/csv', 'application/pdf'),
    '/long': gives('application/json'),
    '/about': {
      get: {
        operationId: 'readAbout', summary: 'About us', description: html,
        parameters: [
          { name: 'first', in: 'query', schema: { oneOf: [{ type: 'null' }, { type: 'integer', maximum: 9 }] } },
          { name: 'owner', in: 'query', schema: { nullable: true, allOf: [{ $ref: '#/components/schemas/Named' }] } }, // as NestJS has it
        ],
      },
    },
  },
}

const patience = 60_000 // ms; a bound for a busy machine, not an expectation
const long = JSON.stringify(Array.from({ length: 50_000 }, (_, i) => i))

// startBackend keeps each request in seen. It leaves the answers of /slow and /events to whoever listens to held.
async function startBackend(t) {
  const [seen, held] = [[], new EventEmitter()]
  const server = createServer(async (request, response) => {
    const { url, headers } = request
    seen.push({ url, type: headers['content-type'], body: Buffer.concat(await request.toArray()) })
    if (url === '/slow' || url === '/events') held.emit('call', response)
    else if (url === '/report') response.setHeader('Content-Type', headers.accept).end('%PDF-1.7')
    else if (url === '/long') response.setHeader('Content-Disposition', "attachment; filename=a.json; filename*=UTF-8''gr%C3%BC%C3%9Fe.json").end(long)
    else response.end('{}')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  return { seen, held, origin: `http://127.0.0.1:${server.address().port}` }
}

// readCall returns a request's address, media type and body. Of a form, it has each part's headers and content.
function readCall({ url, type, body }) {
  const [essence, boundary] = type?.split('; boundary=') ?? []
  if (!boundary) return [url, type, body.toString('latin1')]
  const parts = body.toString('latin1').split(`--${boundary}`).slice(1, -1).map((part) => /^\r\n([^]*?)\r\n\r\n([^]*)\r\n$/.exec(part))
  return [url, essence, parts.map(([, head, content]) => [Buffer.from(head, 'latin1').toString().split('\r\n').sort().join('\n'), content])]
}

const bytesOf = (file) => file.buffer.toString('latin1')
const textPart = (name, content, type) => [`Content-Disposition: form-data; name="${name}"${type ? `\nContent-Type: ${type}` : ''}`, content]
const filePart = (name, file, content = bytesOf(file)) => [`Content-Disposition: form-data; name="${name}"; filename="${file.name}"\nContent-Type: ${file.mimeType}`, content]
const rex = '{\n  "name": "Rex"\n}'

test('Try it', async (t) => {
  const { seen, held, origin } = await startBackend(t)
  const { credential } = await admin('POST', '/gateways', { name: 'edge' })
  const { proxy_listen } = await runGateway(t, credential, '--proxy-listen', '127.0.0.1:0', '--allow-backend', origin)
  const proxy = `http://${proxy_listen}`
  await admin('POST', '/api-imports', { name: 'kennel', document: JSON.stringify(document), context: '/kennel', address: `${proxy}/kennel`, subscription: 'open', sandbox: true })
  await admin('PATCH', '/apis/kennel', { backend: `${origin}/`, sandbox_backend: `${origin}/` })

  const questions = new EventEmitter()
  const agrees = (question) => !questions.emit('asked', question.message()) // a test that listens says no
  const bob = await startTrying(t, proxy, 'kennel', 'Kennel', { agrees, allowed: new RegExp(`fetched ${proxy}/|status of (40[13]|502)|net::ERR_FAILED`) })
  const { window, dialog } = bob
  const body = bob.field('Body .*')

  // assertSent checks the call of the dialog and of its command, and of the page's command if `byPage` has its options.
  const assertSent = async (operation, fill, want, byPage) => {
    await bob.open('kennel', operation)
    await fill?.()
    const token = await bob.send()
    assert.deepEqual(readCall(seen.splice(0).at(-1)), want, 'Try it')
    const output = await bob.runDialogs(token, folder)
    assert.deepEqual(seen.splice(0).map(readCall), [want], output)
    if (!byPage) return
    const pages = await bob.runPages({ operation, files: folder, ...byPage })
    assert.deepEqual(seen.splice(0).map(readCall), [want], pages)
  }
  const choose = (type) => bob.field('Media type').and(dialog.locator('select')).selectOption(type)

  await t.test('each media type of a body can be chosen', async () => {
    const xml = '<Named>\n  <name>Rex</name>\n</Named>\n'
    await assertSent('POST /dogs', undefined, ['/dogs', 'application/json', rex])
    await assertSent('POST /dogs', () => choose('application/xml'), ['/dogs', 'application/xml', xml], { type: 'application/xml' })
    await assertSent('POST /dogs', () => choose('multipart/form-data'), ['/dogs', 'multipart/form-data', [textPart('name', 'Rex')]], { type: 'multipart/form-data' })
  })

  await t.test('a JPEG goes as a JPEG', async () => {
    const asPNG = async () => {
      await choose('image/png')
      await body.setInputFiles(jpeg)
      await bob.picture('try-file')
    }
    await assertSent('POST /dogs', asPNG, ['/dogs', 'image/jpeg', bytesOf(jpeg)], { type: 'image/jpeg', env: { PARAM_BODY: jpeg.name } })
    await assertSent('POST /picture', () => body.setInputFiles(jpeg), ['/picture', 'image/jpeg', bytesOf(jpeg)], { env: { PARAM_BODY: jpeg.name, PARAM_CONTENT_TYPE: 'image/jpeg' } })
  })

  await t.test('a text may come from a file, which the page says if it has another type', async () => {
    const fill = async () => {
      await bob.button('Use a file instead', dialog)
      await body.setInputFiles(png)
      await dialog.getByText('“b.png” is image/png, but the API takes text/csv.').waitFor()
    }
    await assertSent('POST /table', fill, ['/table', 'text/csv', bytesOf(png)])
    await bob.button('Type it instead', dialog)
    assert.equal(await body.inputValue(), 'a,b')
  })

  await t.test('the files of OpenAPI 3.1 are files', async () => {
    const files = { bare: jpeg, many: [png, jpeg], photo: jpeg, typed: png, optional: jpeg, encoded: png }
    const fill = async () => {
      for (const [name, file] of Object.entries(files)) await bob.field(name).setInputFiles(file)
      await bob.picture('try-parts')
    }
    const parts = Object.entries(files).flatMap(([name, all]) => [all].flat().map((file) => filePart(name, file, name === 'encoded' ? file.buffer.toString('base64') : undefined)))
    await assertSent('POST /parts', fill, ['/parts', 'multipart/form-data', parts])

    const padded = png.buffer.toString('base64').replaceAll('+', '-').replaceAll('/', '_')
    await assertSent('POST /encoded', () => body.setInputFiles(png), ['/encoded', 'image/png', padded], { env: { PARAM_BODY: png.name } })
  })

  await t.test('a chosen file can be taken back, and a required form is still a form', () => assertSent('POST /parts', async () => {
    await bob.field('photo').setInputFiles(png)
    await bob.button('Remove the file of photo', dialog)
  }, ['/parts', 'multipart/form-data', []]))

  await t.test('an object is a JSON part, and no file', async () => {
    const [fill, byPage] = [() => bob.field('photo').setInputFiles(png), { env: { PARAM_PHOTO: png.name } }]
    const parts = (name) => [textPart(name, '{"name":"Rex"}', 'application/json'), filePart('photo', png)]
    await assertSent('POST /spring', fill, ['/spring?page=0&sort=name%2Casc&sort=age', 'multipart/form-data', parts('dog')], byPage)
    await bob.open('kennel', 'POST /spring')
    await bob.picture('try-object')
    await assertSent('POST /related', fill, ['/related', 'multipart/related', parts('meta')], byPage)
  })

  await t.test('lines of JSON, a range of types and a form without named fields', async () => {
    await assertSent('POST /lines', undefined, ['/lines', 'application/x-ndjson', '{"name":"Rex"}\n{"name":"Rex"}\n'])
    await assertSent('POST /converted', undefined, ['/converted', 'application/json', rex])
    await assertSent('POST /free', () => bob.field('Fields').fill('{"a": "b c", "d": 1}'), ['/free', 'application/x-www-form-urlencoded', 'a=b%20c&d=1'])
  })

  await t.test('an edited body outlasts Escape, Back, and a look at another type, key or operation', async () => {
    await bob.go('/catalogue?api=kennel', 'Kennel')
    await openOperation(bob, 'POST /table')
    await openOperation(bob, 'POST /dogs')
    await tryIt(bob)
    const callWith = (label) => bob.field('Call with').and(dialog.locator('select')).selectOption({ label })
    await callWith('Trial · production')
    await body.fill('{"name": "Mine"}')
    for (const leave of [() => window.keyboard.press('Escape'), () => window.evaluate(() => history.back())]) {
      const [[question]] = await Promise.all([once(questions, 'asked', { signal: AbortSignal.timeout(patience) }), leave()])
      assert.equal(question, 'Discard your unsaved changes?')
    }

    await choose('application/xml')
    await choose('application/json')
    await callWith('Trial · sandbox')
    await callWith('Trial · production')
    for (const operation of ['POST /table', 'POST /dogs']) await bob.field('Operation').and(dialog.locator('select')).selectOption(operation)
    assert.equal(await body.inputValue(), '{"name": "Mine"}')

    await body.fill(rex) // as it was, so nothing is asked
    const asked = []
    questions.on('asked', (question) => asked.push(question))
    await bob.confirm('Close').finally(() => questions.removeAllListeners())
    assert.deepEqual(asked, [])
  })

  const sendHeld = async () => (await Promise.all([once(held, 'call', { signal: AbortSignal.timeout(patience) }), bob.button('Send', dialog)]))[0][0]
  const mayBeDone = dialog.getByText('The API may have carried out the call all the same.')

  await t.test('a slow call is awaited, and is sent once', async () => {
    await bob.open('kennel', 'POST /slow')
    seen.length = 0
    const response = await sendHeld()
    await bob.button('Sending…', dialog)
    await window.keyboard.press('Escape')
    assert.equal(await body.isEditable(), false)
    await bob.picture('try-waiting')
    response.end('"at last"')
    await dialog.getByText('"at last"').waitFor()
    assert.equal(seen.length, 1)
  })

  await t.test('a write without an answer may have happened, and a read can be tried again', async () => {
    await sendHeld()
    await bob.button('Stop waiting', dialog)
    await mayBeDone.waitFor()
    await bob.picture('try-stopped')

    ;(await sendHeld()).destroy()
    await dialog.getByText('502 Bad Gateway').waitFor()
    await mayBeDone.waitFor()

    await window.route(`${proxy}/**`, (route) => route.abort())
    await bob.button('Send', dialog)
    await dialog.getByText('Your browser got no answer').waitFor()
    assert.doesNotMatch(await mayBeDone.innerText(), /try again/i)
    await bob.field('Operation').and(dialog.locator('select')).selectOption('GET /slow')
    await bob.button('Send', dialog)
    await dialog.getByText('Try again, or run the call as a command.').waitFor()
    await window.unroute(`${proxy}/**`)
  })

  await t.test('a stream is shown as it arrives, and its start can be saved', async () => {
    await bob.open('kennel', 'GET /events')
    ;(await sendHeld()).setHeader('Content-Type', 'text/event-stream').write('data: one\n\n')
    await dialog.getByText('data: one').waitFor()
    await bob.button('Stop waiting', dialog)
    assert.equal(String((await bob.save('Save the start')).content), 'data: one\n\n')
  })

  await t.test('an answer is saved whole, under a name that fits', async () => {
    await bob.open('kennel', 'GET /long')
    await bob.send()
    await dialog.getByText('This is only the start of the answer.').waitFor()
    assert.deepEqual(await bob.save(), { name: 'grüße.json', content: Buffer.from(long) })

    await bob.open('kennel', 'GET /report')
    await dialog.getByText('Optional parameters').click()
    await bob.field('Accept').fill('application/pdf')
    const token = await bob.send()
    await dialog.getByText('The answer is not text.').waitFor()
    assert.deepEqual(await bob.save(), { name: 'report.pdf', content: Buffer.from('%PDF-1.7') })
    assert.match(await bob.runDialogs(token, {}, 'echo saved; cat answer.pdf'), /saved\n%PDF-1.7$/)
  })

  const article = (name) => viewerOf(bob).getByRole('article', { name, exact: true })

  await t.test('an operation has an address', async () => {
    await bob.go('/catalogue?api=kennel', 'Kennel')
    await openOperation(bob, 'About us')
    const link = window.url()
    await bob.button('Copy the link')
    await becomes(() => window.evaluate(() => navigator.clipboard.readText()), link)
    await window.goBack()
    await viewerOf(bob).getByRole('article').filter({ hasNotText: 'About us' }).waitFor()

    await window.goto(link)
    await article('About us').waitFor()
    await tryIt(bob)
    await bob.confirm('Close')
    assert.equal(window.url(), link)

    await bob.go('/catalogue?api=kennel&operation=GET+/gone', 'Kennel')
    await bob.main.getByText('This API has no operation “GET /gone”').waitFor()
    await bob.picture('reference-unknown')
    await bob.go('/catalogue?api=kennel&operation=readAbout', 'Kennel')
    await article('About us').waitFor()
  })

  await t.test('links, lists and tables in HTML keep their meaning, and nothing else', async () => {
    const prose = article('About us').locator('.markdown').first()
    const links = await prose.getByRole('link').evaluateAll((all) => all.map((a) => [a.textContent, a.href]))
    assert.deepEqual(links, [['the guide', 'https://docs.example/a?b=1&c'], ['this', 'https://docs.example/d'], ['bold words', 'https://docs.example/e']])
    assert.match(await prose.innerText(), /not that\. It costs 5\u00a0€ for a List<B>\./)
    assert.deepEqual(await prose.locator('ol[start="3"] > li').allInnerTexts(), ['Ask\nnicely', 'Wait'])
    assert.deepEqual(await prose.getByRole('table', { name: 'Limits' }).getByRole('row').allInnerTexts(), ['Plan\tCalls', 'none'])
    assert.equal(await prose.locator('td[colspan="2"]').count(), 1)
    assert.equal(await prose.locator('[onclick], [style*=fixed]').count(), 0)
    await bob.picture('reference-html')
  })

  await t.test('a field that may be null has its type', async () => {
    assert.match((await article('About us').innerText()).replace(/\s+/g, ' '), /first in the query integer \| null maximum: 9 owner in the query object Named nullable: true/)
  })

  await t.test('a second new key leaves the secret of the first', async () => {
    const headers = { 'X-Keyraft-Portal': '1', 'content-type': 'application/json' }
    const create = async (headers) => (await fetch('/devportal/v1/applications', { method: 'POST', headers, body: '{"name":"Keyless"}' })).status
    assert.equal(await window.evaluate(create, headers), 201)
    await bob.open('kennel', 'GET /long')
    for (const type of ['sandbox', 'production']) {
      await bob.field('Call with').and(dialog.locator('select')).selectOption({ label: `Keyless · ${type}` })
      await bob.button(`Get a ${type} key`, dialog)
      await dialog.getByRole('button', { name: 'Send', exact: true }).waitFor()
    }
    for (const type of ['sandbox', 'production']) assert.equal(await dialog.getByRole('status', { name: `Your new key: Keyless · ${type}` }).locator('pre').count(), 2)
    await bob.picture('try-keys')
  })
})
