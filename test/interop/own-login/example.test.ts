import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import example from '../../../examples/own-login/package.json' with { type: 'json' }
import suite from './package.json' with { type: 'json' }

test('the example uses the packages that this suite has installed', () => {
  assert.deepEqual({ ...suite.dependencies, ...example.dependencies, ...example.devDependencies }, suite.dependencies)
})

test('the example and its tests pass the type checker', () => {
  const { status, stdout } = spawnSync('node_modules/.bin/tsc', { cwd: import.meta.dirname, encoding: 'utf8' })
  assert.equal(status, 0, stdout)
})
