// A terminal, for the commands and programs that the portal hands out. They run exactly as they were copied.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

// clipboard holds the options of a window whose clipboard a test reads.
export const clipboard = { permissions: ['clipboard-read', 'clipboard-write'] }

const patience = 20_000 // ms; a bound for a busy machine, not an expectation

// copy presses a copy button, and returns the clipboard's text. The browser writes the clipboard some time after the
// click. So copy waits until the clipboard holds the text below the button.
export async function copy(button, press = () => button.click()) {
  const element = await button.elementHandle()
  await press()
  for (const end = Date.now() + patience; ; await pause(20)) {
    const [copied, shown] = await element.evaluate(async (b) => [await navigator.clipboard.readText(), b.parentElement.nextElementSibling.textContent])
    if (copied === shown) return copied
    if (Date.now() > end) assert.fail(`${button} does not copy the text below it`)
  }
}

// tokensIn returns the token response in a program's output. k6 escapes the quotes in its log.
export function tokensIn(output) {
  const [json] = /\{[^{}]*"access_token"[^{}]*\}/.exec(output.replaceAll('\\"', '"')) ?? assert.fail(`no token in: ${output}`)
  return JSON.parse(json)
}

// paste runs a text in a new shell, in an empty folder with the given files. keyraft and openid-client are installed.
// The result has `output`, a promise of all that was printed; `prints`, which waits for a pattern; and `type`.
export function paste(t, text, { env, files = {} } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'keyraft-terminal-'))
  symlinkSync(new URL('node_modules', import.meta.url), join(folder, 'node_modules'))
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content)
  const PATH = [process.env.KEYRAFT_BIN && dirname(process.env.KEYRAFT_BIN), new URL('../../../bin', import.meta.url).pathname, process.env.PATH].filter(Boolean).join(':')
  const inherited = Object.entries(process.env).filter(([name]) => !/^(KEYRAFT|NODE_TEST)_/.test(name))
  const shell = spawn('sh', ['-c', text], { cwd: folder, detached: true, env: { ...Object.fromEntries(inherited), PATH, CURL_HOME: folder, K6_NO_USAGE_REPORT: 'true', ...env } })
  shell.stdin.on('error', (err) => assert.equal(err.code, 'EPIPE')) // a program that polls may end before the test types
  let printed = ''
  let running = true
  const waiting = new Set()
  const tell = () => waiting.forEach((look) => look())
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (bytes) => { printed += bytes; tell() })
  const output = new Promise((resolve) => shell.once('close', () => { running = false; tell(); resolve(printed) }))
  t.after(async () => {
    if (running) process.kill(-shell.pid)
    await output
    rmSync(folder, { recursive: true })
  })
  const prints = (pattern) => new Promise((resolve, reject) => {
    waiting.add(() => (pattern.test(printed) ? resolve(pattern.exec(printed)) : running || reject(new Error(`no ${pattern} in: ${printed}`))))
    tell()
  })
  return { output, prints, type: (line) => shell.stdin.write(`${line}\n`) }
}
