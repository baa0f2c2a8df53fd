// Both SDK clients use a real MCP server behind the gateway, from the sign-in to the revocation.

import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { describeClient, publishDocument, sdk1, sdk2, Session } from './session.mjs'
import { startSite } from './site.mjs'

// Each way returns the options of a session for a client with this metadata.
const ways = {
  'by document': async (t, site, metadata) => ({ metadata, document: await publishDocument(t, metadata) }),
  'by registration': async (t, site, metadata) => ({ metadata }),
  'made by hand': async (t, site, metadata) => {
    const { client_id, client_secret } = await site.admin('POST', '/clients', {
      ...metadata, token_endpoint_auth_method: 'client_secret_basic', scope: 'orders:read orders:admin offline_access',
    })
    return { metadata, client: { client_id, client_secret } }
  },
}

for (const tenant of ['default', 'acme']) {
  describe(`tenant ${tenant}`, () => {
    let site
    before(async () => { site = await startSite(tenant) })
    after(() => site?.stop())

    // expectBlocked checks that action fails, and that no request reaches an MCP server meanwhile.
    async function expectBlocked(action, error) {
      const count = site.received.length
      await assert.rejects(action, error)
      assert.equal(site.received.length, count, 'a request has passed the gateway')
    }

    for (const sdk of [sdk1, sdk2]) {
      test(`${sdk.name} gets an error for a call that is cut`, async (t) => {
        const user = await site.newUser()
        const options = await ways['by registration'](t, site, describeClient())
        const { client } = await new Session(t, sdk, site.urls.orders, { user, ...options }).connect()
        let revocation
        const progress = { onprogress: () => { revocation = site.revoke({ subject: user.id }) } }
        const call = { name: 'wait', arguments: {} }
        await assert.rejects(sdk === sdk1 ? client.callTool(call, undefined, progress) : client.callTool(call, progress), /the answer was cut/)
        await revocation
      })

      for (const [way, prepare] of Object.entries(ways)) {
        test(`${sdk.name}, ${way}`, async (t) => {
          const user = await site.newUser({ roles: ['manager'] })
          const options = await prepare(t, site, describeClient())
          const session = await new Session(t, sdk, site.urls.orders, { user, ...options }).connect()
          const caller = { subject: user.id, client: options.document ?? options.client?.client_id ?? session.saved.client.client_id }

          await t.test('signs in', async () => {
            assert.deepEqual(await session.call('list_orders'), { tool: 'list_orders', ...caller })
            assert.equal(session.signIns.length, 1)
            assert.equal(session.requests.some(({ url }) => url.pathname.endsWith('/register')), way === 'by registration')
            assert.equal(site.received.at(-1)['mcp-protocol-version'], sdk.protocol)
            assert.equal(site.received.at(-1).authorization, undefined, 'the MCP server has got the token')
          })

          await t.test('refreshes', async () => {
            const old = session.saved.tokens
            await site.revoke({ token: old.access_token })
            assert.deepEqual(await session.callWithoutUser('list_orders'), { tool: 'list_orders', ...caller })
            assert.equal(session.tokenRequests.at(-1).body.get('refresh_token'), old.refresh_token)
            assert.notEqual(session.saved.tokens.access_token, old.access_token)
          })

          await t.test('steps up to a second tool', async () => {
            if (sdk === sdk1) { // it tries its refresh token, which cannot add a scope, and never asks the user
              await expectBlocked(() => session.call('delete_order'), /403 after trying upscoping/)
              session.provider.invalidateCredentials('tokens')
            }
            assert.deepEqual(await session.call('delete_order'), { tool: 'delete_order', ...caller })
            assert.deepEqual(await session.callWithoutUser('list_orders'), { tool: 'list_orders', ...caller })
            assert.equal(session.signIns.length, 2)
          })

          await t.test('cannot use its token at another MCP server', async (t) => {
            // billing accepts the same scope, so only the audience tells the servers apart.
            const headers = { authorization: `Bearer ${session.saved.tokens.access_token}` }
            const client = new sdk.Client({ name: 'deputy', version: '1.0.0' }, sdk.options)
            t.after(() => client.close())
            let status
            const record = async (...request) => {
              const response = await fetch(...request)
              status = response.status
              return response
            }
            await expectBlocked(() => client.connect(new sdk.StreamableHTTPClientTransport(new URL(site.urls.billing), { requestInit: { headers }, fetch: record })))
            assert.equal(status, 401)
            const own = await new Session(t, sdk, site.urls.billing, { user, ...options }).connect()
            assert.equal((await own.call('list_orders')).subject, user.id)
          })

          await t.test('is stopped by a revocation in the middle of the session', async () => {
            await site.revoke({ subject: user.id })
            await expectBlocked(() => session.callWithoutUser('list_orders'), sdk.UnauthorizedError)
            assert.equal(session.tokenRequests.at(-1).status, 400, 'the refresh token still works')
            assert.deepEqual(await session.call('list_orders'), { tool: 'list_orders', ...caller })
            assert.equal(session.signIns.length, 3)
          })
        })
      }
    }
  })
}
