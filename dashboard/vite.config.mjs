// `npm run build` builds the page. `npx vite dashboard` serves its sources, with the API of a running `npm start`.
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vite'

export default defineConfig({
  // a proxy may serve the page below a path
  base: './',
  oxc: { jsx: { runtime: 'automatic', importSource: 'page', development: false } },
  resolve: {
    alias: { 'page/jsx-runtime': fileURLToPath(new URL('src/text/jsx-runtime.ts', import.meta.url)) },
  },
  build: {
    outDir: '../dist/page',
    emptyOutDir: true,
    license: { fileName: 'LICENSES.txt' },
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    chunkSizeWarningLimit: 800,
    // the libraries mark modules with "use client", which only matters on a server
    rolldownOptions: { checks: { moduleLevelDirective: false } },
  },
  server: { proxy: { '/api': { target: 'http://127.0.0.1:8082', changeOrigin: false } } },
})
