// The page of the cluster at the last of three nodes. KEYRAFT_OTHERS holds the process ids of the other two.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { launch, quit, told } from './browser.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

test('without a quorum, the page names the missing nodes, also after a reload', async (t) => {
  const ada = await signedIn(t, undefined, { allowed: /status of 503|ERR_|cluster[/]watch/ })
  await ada.go('/cluster', 'Cluster')
  await ada.main.getByText('ready', { exact: true }).nth(2).waitFor()
  for (const pid of process.env.KEYRAFT_OTHERS.split(' ')) process.kill(Number(pid), 'SIGKILL')
  await told(ada.window, 'No leader')

  await ada.go('/cluster', 'Cluster')
  await told(ada.window, 'No leader')
  await ada.main.getByText('not reachable').nth(1).waitFor()
  await ada.main.getByRole('figure', { name: 'Tokens per second' }).getByText(/refused 0\/s/).waitFor()
  await ada.button('Download a backup')
  await ada.main.locator('section', { hasText: 'Download a backup' }).getByRole('alert').waitFor()
  await ada.picture('no-quorum')
  assert.equal(await ada.main.getByText(/doesn’t respond/).count(), 0)
})
