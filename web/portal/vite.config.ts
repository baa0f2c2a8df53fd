import react from '@vitejs/plugin-react'
import { defineConfig } from 'vite'

// The built files are committed, so their names stay the same. The node serves them below a hash of the build, so that
// browsers can keep them for ever. The base is the root's, which every tenant's portal shares.
export default defineConfig({
  plugins: [react()],
  base: '/portal/',
  // Scripts and styles refer to each other by relative URLs, because the issuer may have a path. The node adds that path to index.html.
  experimental: { renderBuiltUrl: (_, { hostType }) => ({ relative: hostType !== 'html' }) },
  build: {
    target: 'es2022',
    sourcemap: false,
    assetsInlineLimit: 0,
    cssCodeSplit: true,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    rolldownOptions: {
      output: { entryFileNames: 'assets/[name].js', chunkFileNames: 'assets/[name].js', assetFileNames: 'assets/[name][extname]' },
    },
    license: { fileName: 'licenses.md' },
    chunkSizeWarningLimit: 800,
  },
  // npm run dev, beside a node: the pages come from the sources, all else from the node.
  server: {
    port: 5173,
    proxy: Object.fromEntries(
      ['/portal/(session|login|callback|assets)', '/(admin|devportal|oauth2|account|login|continue|factor|consent|assets|t)(/|$|\\?)'].map(
        (path) => [`^${path}`, process.env.KEYRAFT_ADDR ?? 'http://127.0.0.1:9763'],
      ),
    ),
  },
})
