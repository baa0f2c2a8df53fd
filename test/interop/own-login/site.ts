// A company's site for docs/guides/users/own-login.md: three nodes behind nginx, a gateway, and a copy of the example. The
// guide's commands run as they stand, but for the ports.

import assert from 'node:assert/strict'
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setDefaultCACertificates } from 'node:tls'
import { fileURLToPath } from 'node:url'
import * as oidc from 'openid-client'
import type { User } from '../../../examples/own-login/users.ts'
import { findFreePort, keyraft, Program, waitFor } from '../mcp/programs.mjs'

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
export const scope = 'openid offline_access orders:read'

const guide = await readFile(inRepository('docs/guides/users/own-login.md'), 'utf8')
const root = await mkdtemp(join(tmpdir(), 'keyraft-own-login-'))
export const example = join(root, 'examples/own-login')

await mkdir(join(root, 'bin'))
await symlink(keyraft, join(root, 'bin/keyraft'))
await cp(inRepository('examples/own-login'), example, { recursive: true, filter: (path) => !/\/(data|node_modules)$/.test(path) })
await symlink(inRepository('test/interop/own-login/node_modules'), join(example, 'node_modules')) // in place of npm install

// The keys are the guide's ports, and those of the two other nodes.
const ports: Record<string, number> = {}
for (const [i, port] of [8080, 3000, 4000, 4001, 4002, 9763, 9773, 9783].entries()) ports[port] = await findFreePort(21_000 + 1000 * i)
const nodePorts = [ports[9763], ports[9773], ports[9783]]
export const issuer = `http://127.0.0.1:${ports[8080]}`
export const login = `https://localhost:${ports[4000]}`
export const app = `http://127.0.0.1:${ports[3000]}`
export const nodeList = nodePorts.map((port) => `server 127.0.0.1:${port};`).join(' ')

export const env: Record<string, string> = {
  PATH: `${join(root, 'bin')}:${process.env.PATH}:/usr/sbin`,
  HOME: root,
  KEYRAFT_ADDR: `http://127.0.0.1:${nodePorts[0]}`,
}

// block returns the guide's one block of code that contains the text.
export function block(text: string): string {
  const found = [...guide.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code]) => code).filter((code) => code.includes(text))
  assert.equal(found.length, 1, `blocks of the guide with ${text}`)
  return found[0]
    .replace('ISSUER=http://127.0.0.1:9763', 'ISSUER=http://127.0.0.1:8080')
    .replace(/\b(8080|3000|400[012])\b/g, (port) => String(ports[port]))
    .replace('server 127.0.0.1:9763;', nodeList)
}

const programs: Program[] = []

export function openTerminal(commands: string): Program {
  programs.push(new Program('bash', ['--norc', '-euo', 'pipefail', '-c', block('export ISSUER=') + commands], { cwd: root, env }))
  return programs.at(-1)!
}

// run returns what the commands print, and fails if one of them does.
export async function run(commands: string): Promise<string> {
  const terminal = openTerminal(commands)
  assert.equal(await terminal.exitCode, 0, `${commands}\n${terminal.output}`)
  return terminal.output
}

export async function stopAll(): Promise<void> {
  nginx?.child.kill() // so that it takes its workers along
  await nginx?.exitCode
  await Promise.all(programs.map((program) => program.stop()))
  await rm(root, { recursive: true })
}

export const nodes: Program[] = []

export function launchNode(i: number, flags = ''): Program {
  nodes[i] = openTerminal(`exec keyraft server --dev --node-id n${i} --data-dir ${root}/n${i} --api-addr 127.0.0.1:${nodePorts[i]} \
    --issuer ${issuer} --storage-stall-limit 1m ${flags}`)
  return nodes[i]
}

async function startNodes(): Promise<void> {
  env.KEYRAFT_TOKEN = (await launchNode(0, '--bootstrap').readReadyLine()).admin_token
  for (const i of [1, 2]) {
    const { token } = JSON.parse(await run('keyraft operator join-token -o json 2>/dev/null'))
    await launchNode(i, `--join ${env.KEYRAFT_ADDR} --join-token ${token}`).readReadyLine()
  }
  const countVoters = async () => (await run('keyraft operator members -o json')).match(/"suffrage": *"voter"/g)?.length
  await waitFor(async () => (await countVoters()) === 3, () => 'three voters')
}

export let loginService: Program

export async function startLoginService(): Promise<void> {
  loginService = openTerminal(`exec ${block('node login.ts')}`)
  await loginService.expect(/is ready/)
}

// setUp follows the guide until both apps are registered, and returns the password of its user.
export async function setUp(): Promise<string> {
  await startNodes()

  const [, password] = /the password (\S+)/.exec(await run(block('node setup.ts').replace('npm install\n', '')))!
  setDefaultCACertificates([await readFile(join(example, 'data/tls.crt'))])
  await startLoginService()
  await run(block('identity-provider create'))
  return password
}

export async function changeUsers(change: (users: User[]) => void): Promise<void> {
  const file = join(example, 'data/users.json')
  const users = JSON.parse(await readFile(file, 'utf8'))
  change(users)
  await writeFile(file, JSON.stringify(users))
}

export const readSecret = async (name: string): Promise<string> => (await readFile(join(example, `data/${name}.secret`), 'utf8')).trim()

let nginx: Program | undefined

// configureProxy starts nginx with these lines in its http block, or makes it reload.
export async function configureProxy(lines: string): Promise<void> {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${root}/${name};`).join(' ')
  const user = process.getuid?.() === 0 ? 'user root;' : '' // its workers write to our folder
  const main = `${user} daemon off; pid ${root}/nginx.pid; error_log stderr notice; events { worker_connections 1000; }`
  await writeFile(join(root, 'nginx.conf'), `${main} http { access_log off; ${folders}\n${lines} }`)

  const isRunning = nginx !== undefined
  nginx?.child.kill('SIGHUP')
  nginx ??= openTerminal(`exec nginx -e stderr -c ${root}/nginx.conf`)
  await nginx.expect(isRunning ? /worker process \d+ exited/ : /start worker process \d+/)
}

// balanceTo returns the lines of a plain load balancer at the issuer's address.
export const balanceTo = (servers: string): string => `upstream all { ${servers} }
  server { listen ${new URL(issuer).host}; location / { proxy_pass http://all; proxy_set_header Host $http_host; } }`

// startGateway returns a function that gives the gateway's decision on a call of the API orders.
export async function startGateway(flags = ''): Promise<(token: string) => Promise<string>> {
  await run(`keyraft api create orders --subscription open --context /orders --operation "GET /*=orders:read" ${flags} --yes
    keyraft gateway register edge --credential-out data/edge.secret`)
  const addresses = nodePorts.map((port) => `http://127.0.0.1:${port}`)
  const gateway = openTerminal(`exec keyraft gateway --nodes ${addresses} --credential-file data/edge.secret --listen 127.0.0.1:0`)
  const { listen } = await gateway.readReadyLine()
  await waitFor(async () => (await fetch(`http://${listen}/readyz`)).ok, () => gateway.output)

  return async (token) => {
    const headers = { Authorization: `Bearer ${token}`, 'X-Forwarded-Method': 'GET', 'X-Forwarded-Uri': '/orders/1' }
    const answer = await fetch(`http://${listen}/validate?api=orders`, { headers })
    return answer.ok ? 'passes' : (answer.headers.get('X-Keyraft-Reason') ?? String(answer.status))
  }
}

// revokeAsFraudSystem returns once it has a complete receipt, which on a busy machine may take a second call.
export async function revokeAsFraudSystem(sub: string): Promise<void> {
  let answer = ''
  const revoke = async () => (answer = await run(block('/admin/v1/revocations').replace('84211', sub)))
  await waitFor(async () => /"complete": *true/.test(await revoke()), () => answer)
  assert.match(answer, /"edge"/)
}

// discover configures the stock library for a client. Without a secret, that is a public one.
export function discover(id: string, secret?: string): Promise<oidc.Configuration> {
  const authentication = secret ? oidc.ClientSecretBasic(secret) : oidc.None()
  return oidc.discovery(new URL(issuer), id, undefined, authentication, { execute: [oidc.allowInsecureRequests], timeout: 120 })
}
