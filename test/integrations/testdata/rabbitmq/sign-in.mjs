// Signs in to RabbitMQ's management UI in Chromium, and prints the user that the UI shows.
// Arguments: the folder with playwright-core, the address of the UI, the user name and the password.
import { createRequire } from 'node:module'

const [modules, address, username, password] = process.argv.slice(2)
const { chromium } = createRequire(`${modules}/`)('playwright-core')
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM })
const page = await browser.newPage({ ignoreHTTPSErrors: true }) // Chromium does not know the test's CA
page.setDefaultTimeout(200_000)
page.on('console', (message) => console.error(message.text()))
try {
  await page.goto(address)
  await page.locator('button#login').click()
  await page.locator('[name=username]').fill(username)
  await page.locator('[name=password]').fill(password)
  await page.keyboard.press('Enter')
  const shown = await page.locator('#header #logout', { hasText: 'User ' }).innerText()
  console.log(shown.replace('User ', '').trim())
} catch (error) {
  console.error(page.url(), await page.locator('body').innerText(), error)
  process.exitCode = 1
} finally {
  await browser.close()
}
