import { createTheme, MantineProvider, type CSSVariablesResolver } from '@mantine/core'
import { QueryClient, QueryClientProvider, replaceEqualDeep } from '@tanstack/react-query'
import { setNonce } from 'get-nonce'
import { createRoot } from 'react-dom/client'
import { Problem, nonce, root, versionOf, withVersion } from './api/client'
import { App } from './app'
import { brandColours, brandTheme } from './parts/brand'
import { loadUnlessHeld } from './parts/hold'
import './styles'
import './portal.css'

// A node also serves the portal without the issuer's path, but the routes and cookies need that path.
if (!location.pathname.startsWith(`${root}/`)) location.replace(root + location.pathname + location.search)

// Dialogs insert a style element. The Content Security Policy allows it only with the response's nonce.
setNonce(nonce)

// A dropdown covers what is below its field. So the error is above the input.
const withDropdown = { defaultProps: { inputWrapperOrder: ['label', 'error', 'input', 'description'] } }

const theme = createTheme({
  primaryColor: 'teal',
  primaryShade: 9,
  defaultRadius: 'md',
  autoContrast: true,
  fontFamily: 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", sans-serif',
  fontFamilyMonospace: 'ui-monospace, SFMono-Regular, Menlo, Consolas, monospace',
  respectReducedMotion: true,
  headings: { fontWeight: '600' },
  components: {
    // With the help below the input, neighbouring fields stay in line.
    InputWrapper: { defaultProps: { inputWrapperOrder: ['label', 'input', 'error', 'description'] } },
    Badge: { defaultProps: { variant: 'light', tt: 'none', fw: 600, fz: 'xs', lts: 0, radius: 'sm' } },
    ModalTitle: { defaultProps: { fw: 600, fz: 'lg' } },
    ModalHeader: { defaultProps: { role: 'none' } }, // otherwise screen readers report a second page banner
    TagsInput: withDropdown,
    MultiSelect: withDropdown,
    Select: withDropdown,
    Autocomplete: withDropdown,
  },
  ...brandTheme,
})

// Mantine's dimmed text and its text on tinted backgrounds have too little contrast for WCAG 2.2 AA.
const words = { teal: '#065f46', green: '#1a6b2d', blue: '#14528f', red: '#a61e1e', yellow: '#6f4400', orange: '#8a3a00', gray: '#3d444b' }
const hover = { '--mantine-color-teal-filled-hover': '#066649' } // the default is too light for white text
const contrast: CSSVariablesResolver = () => ({
  variables: {},
  light: {
    ...hover,
    '--mantine-color-anchor': '#077352',
    '--mantine-color-teal-light': '#dff3ec',
    '--mantine-color-teal-light-hover': '#cdebe0',
    '--mantine-color-error': '#b3261e',
    '--mantine-color-dimmed': '#52606d',
    '--mantine-color-placeholder': '#66727e',
    ...Object.fromEntries(Object.entries(words).map(([name, colour]) => [`--mantine-color-${name}-light-color`, colour])),
    ...brandColours?.light,
  },
  dark: {
    ...hover,
    '--mantine-color-yellow-light': '#453510',
    '--mantine-color-error': '#ff8f8f',
    '--mantine-color-red-light-color': '#ffa8a8',
    '--mantine-color-dimmed': '#b0bac4',
    '--mantine-color-placeholder': '#a3aeb9',
    ...brandColours?.dark,
  },
})

// Retry only when a node is busy or unreachable. A rejected request would be rejected again.
const client = new QueryClient({
  defaultOptions: {
    // By default, the library would keep a write while the browser is offline, and send it later.
    mutations: { networkMode: 'always' },
    queries: {
      networkMode: 'always',
      refetchOnReconnect: true,
      persister: loadUnlessHeld,
      structuralSharing: (shown, loaded) => withVersion(replaceEqualDeep(shown, loaded), versionOf(loaded)),
      staleTime: 5_000,
      // send has already repeated what a node itself has refused.
      retry: (times, error) =>
        times < 3 && error instanceof Problem && (error.status === 0 || (error.status === 503 && error.code !== 'temporarily_unavailable')),
      retryDelay: (n) => 500 * 2 ** n,
    },
  },
})

createRoot(document.getElementById('root')!).render(
  <MantineProvider theme={theme} defaultColorScheme="auto" getStyleNonce={() => nonce} cssVariablesResolver={contrast}>
    <QueryClientProvider client={client}>
      <App />
    </QueryClientProvider>
  </MantineProvider>,
)
