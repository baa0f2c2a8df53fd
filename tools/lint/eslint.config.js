// run.sh starts ESLint in the root of the repository, so the paths below begin there.
import js from '@eslint/js'
import reactHooks from 'eslint-plugin-react-hooks'
import { defineConfig } from 'eslint/config'
import globals from 'globals'
import typescript from 'typescript-eslint'

const k6Scripts = ['loadtest/*.js', 'loadtest/lib/**']
const pageScripts = ['httpapi/pages/assets/**', 'web/portal/src/**']
const k6Globals = { __ENV: 'readonly', __ITER: 'readonly', __VU: 'readonly', open: 'readonly', ...globals['shared-node-browser'] }

export default defineConfig(
  js.configs.recommended,
  reactHooks.configs.flat.recommended,
  { files: ['**/*.{ts,tsx,cts,mts}'], extends: [typescript.configs.recommended] },
  { files: ['**/*.jsx'], languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } } },

  { ignores: [...k6Scripts, ...pageScripts], languageOptions: { globals: globals.node } },
  { files: k6Scripts, languageOptions: { globals: k6Globals } },
  // A browser test runs in Node.js, and passes functions to the page.
  { files: [...pageScripts, 'test/interop/browser/**'], languageOptions: { globals: globals.browser } },
)
