// The company's own screens.

import type { Failure } from './users.ts'

// Page is the part of a Koa context that a screen needs.
interface Page {
  type: string
  body: unknown
  set(headers: Record<string, string>): void
}

const escape = (text: string): string => text.replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`)

function show(page: Page, title: string, html: string): void {
  const policy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"
  page.set({ 'Cache-Control': 'no-store', 'Content-Security-Policy': policy })
  page.type = 'html'
  page.body = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<style>
  body { font: 1rem/1.5 system-ui, sans-serif; max-width: 22rem; margin: 4rem auto; padding: 0 1rem }
  input, button { display: block; box-sizing: border-box; width: 100%; margin: .25rem 0 1rem; padding: .5rem; font: inherit }
  [role=alert] { color: #b00020 }
</style>
<main><h1>${title}</h1>${html}</main>`
}

const failureTexts: Record<Failure, string> = {
  wrong_credentials: 'The name, the password or the code is wrong.',
  code_required: 'Enter your password again, with the code from your authenticator app.',
  too_many_attempts: 'There were too many attempts. Try again in 15 minutes.',
}

export function showLogin(page: Page, username: string, failure?: Failure): void {
  show(page, 'Sign in to Acme', `${failure ? `<p role="alert">${failureTexts[failure]}</p>` : ''}
<form method="post">
  <label>Name <input name="username" value="${escape(username)}" autocomplete="username" autocapitalize="none" required></label>
  <label>Password <input name="password" type="password" autocomplete="current-password" required></label>
  <label>Code, if you have an authenticator app <input name="code" inputmode="numeric" autocomplete="one-time-code"></label>
  <button>Sign in</button>
</form>`)
}

// showLogout gets its form from oidc-provider.
export function showLogout(page: Page, form: string): void {
  show(page, 'Sign out of Acme?', `${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`)
}

export const showSignedOut = (page: Page): void => show(page, 'You have signed out', '')

export const showError = (page: Page, text: string): void => show(page, 'That did not work', `<p role="alert">${escape(text)}</p>`)
