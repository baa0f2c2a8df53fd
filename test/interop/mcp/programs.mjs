// Helpers that start programs and wait for them.

import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'

// keyraft is the path of the program under test.
export const keyraft = process.env.KEYRAFT_PROGRAM ?? fileURLToPath(new URL('../../../bin/keyraft', import.meta.url))

// conformance is the script of the official conformance suite.
export const conformance = fileURLToPath(new URL('node_modules/@modelcontextprotocol/conformance/dist/index.js', import.meta.url))

const patience = 120_000 // milliseconds; allows for a busy machine

// waitFor returns the first truthy result of check. explain returns the message for a timeout.
export async function waitFor(check, explain) {
  for (const end = Date.now() + patience; Date.now() < end; await sleep(20)) {
    const result = await check()
    if (result) return result
  }
  throw new Error(`timed out: ${explain()}`)
}

// Program is a child process. Its output holds both stdout and stderr.
export class Program {
  output = ''
  #read = 0
  #ended = false

  constructor(command, args, options) {
    this.child = spawn(command, args, options)
    for (const stream of [this.child.stdout, this.child.stderr]) stream.setEncoding('utf8').on('data', (text) => { this.output += text })
    this.exitCode = once(this.child, 'close').then(([code]) => {
      this.#ended = true
      return code
    })
  }

  // expect waits until the output after the previous match contains pattern, and returns the match.
  expect(pattern) {
    const explain = () => `${this.child.spawnargs.join(' ')} did not print ${pattern}:\n${this.output}`
    return waitFor(() => {
      const match = pattern.exec(this.output.slice(this.#read))
      if (match) this.#read += match.index + match[0].length
      else if (this.#ended) throw new Error(explain())
      return match
    }, explain)
  }

  // readReadyLine returns the line of JSON that a node or a gateway prints when it is ready.
  async readReadyLine() {
    return JSON.parse((await this.expect(/^(\{.*"msg":"ready".*\})\n/m))[1])
  }

  stop() {
    this.child.kill('SIGKILL')
    return this.exitCode
  }
}

// findFreePort returns an unused port from first to first + 999. Use ports below 32768, which the system does
// not hand out by itself. Give each use its own range, so that nobody takes the port before you listen on it.
export function findFreePort(first) {
  return waitFor(async () => {
    const port = first + randomInt(1000)
    const probe = createServer()
    try {
      await once(probe.listen(port, '127.0.0.1'), 'listening')
    } catch {
      return 0
    }
    await once(probe.close(), 'close')
    return port
  }, () => `no free port from ${first}`)
}
