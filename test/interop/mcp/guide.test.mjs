// This test follows docs/start/mcp-server.md as a reader does. It changes only the ports.

import assert from 'node:assert/strict'
import { copyFile, mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { signIn } from '../lib/keyraft.mjs'
import { findFreePort, keyraft, Program, waitFor } from './programs.mjs'

const inRepository = (path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))

test('the example uses the packages that this suite has installed', async () => {
  const readDependencies = async (folder) => JSON.parse(await readFile(inRepository(`${folder}/package.json`))).dependencies
  const suite = await readDependencies('test/interop/mcp')
  assert.deepEqual({ ...suite, ...(await readDependencies('examples/mcp')) }, suite)
})

test('the commands of the guide print what the guide shows', async (t) => {
  const ports = { 9763: await findFreePort(21000), 9768: await findFreePort(22000), 8080: await findFreePort(23000), 3000: await findFreePort(24000) }
  const page = (await readFile(inRepository('docs/start/mcp-server.md'), 'utf8')).replace(/\b(9763|8080|3000)\b/g, (port) => ports[port])
  const [install, prelude, ...steps] = [...page.matchAll(/^```(sh|console)\n(.*?)^```$/gms)].map(([, kind, text]) => ({ kind, text }))
  const [, username, password] = /Sign in as `(\w+)` with the password `(.+?)`/.exec(page)

  assert.equal(install.text, 'make build\nnpm install --prefix examples/mcp\n', 'copyExample does this step')
  const cwd = await copyExample()
  const env = {
    PATH: process.env.PATH,
    HOME: cwd,
    KEYRAFT_ADDR: `http://127.0.0.1:${ports[9763]}`,
    KEYRAFT_API_ADDR: `127.0.0.1:${ports[9763]}`,
    KEYRAFT_GATEWAY_LISTEN: `127.0.0.1:${ports[9768]}`,
  }
  const terminals = []
  t.after(async () => {
    await Promise.all(terminals.map((terminal) => terminal.stop()))
    await rm(cwd, { recursive: true })
  })
  const openTerminal = (commands) => {
    terminals.push(new Program('bash', ['-euo', 'pipefail', '-c', prelude.text + commands], { cwd, env }))
    return terminals.at(-1)
  }
  const run = async (commands) => {
    const terminal = openTerminal(commands)
    assert.equal(await terminal.exitCode, 0, `${commands}\n${terminal.output}`)
    return terminal
  }

  let server, client
  const jar = new Map()
  for (const { kind, text } of steps) {
    if (text.startsWith('keyraft server ')) {
      env.KEYRAFT_TOKEN = (await openTerminal(`exec ${text}`).readReadyLine()).admin_token
    } else if (text.startsWith('keyraft gateway --')) {
      const gateway = openTerminal(`exec ${text}`)
      await gateway.readReadyLine()
      await waitFor(async () => (await fetch(`http://127.0.0.1:${ports[8080]}/mcp`)).status === 401, () => gateway.output)
    } else if (text.startsWith('node server.mjs')) {
      server = openTerminal(`exec ${text}`)
      await server.expect(/is ready/)
    } else if (kind === 'sh') {
      await run(text)
    } else {
      let terminal = client
      for (const line of text.trimEnd().split('\n')) {
        if (line.startsWith('$ node client.mjs')) terminal = client = openTerminal(`exec ${line.slice(2)}`)
        else if (line.startsWith('$ ')) terminal = await run(line.slice(2))
        else if (line.startsWith('> ')) client.child.stdin.write(`${line.slice(2)}\n`)
        else if (line.startsWith('Open in your browser: ')) {
          const [, url] = await client.expect(/Open in your browser: (\S+)\n/)
          assert.match(`Open in your browser: ${url}`, toPattern(line))
          assert.ok((await fetch(await signIn(url, { username, password }, { jar, origin: env.KEYRAFT_ADDR }))).ok)
        } else await terminal.expect(toPattern(line))
      }
    }
  }
  await server.expect(/User (?!null)\S+ deleted order 2/)
})

// toPattern returns a pattern for the rest of a line of output, in which … stands for any text.
const toPattern = (line) => new RegExp(`${line.replace(/[.*+?^${}()|[\]\\]/g, '\\$&').replaceAll('…', '.*')}$`, 'm')

// copyExample returns a temporary folder that looks like the repository after the guide's first step.
async function copyExample() {
  const folder = await mkdtemp(join(tmpdir(), 'keyraft-mcp-'))
  await mkdir(join(folder, 'bin'))
  await symlink(keyraft, join(folder, 'bin/keyraft'))
  await mkdir(join(folder, 'examples/mcp'), { recursive: true })
  await symlink(inRepository('test/interop/mcp/node_modules'), join(folder, 'examples/mcp/node_modules'))
  for (const file of ['examples/mcp/server.mjs', 'examples/mcp/client.mjs']) await copyFile(inRepository(file), join(folder, file))
  return folder
}
