// Builds the page of the dashboard to dist/page, from where scripts/bundle.mjs copies it into the program.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { build } from 'vite'

const ASSETS = 'dist/page/assets'

// React has a larger and slower build for all other values
process.env.NODE_ENV = 'production'
await build({ root: 'dashboard', logLevel: 'warn' })
// the server sends these as they are, so it spends no time on compression
for (const name of readdirSync(ASSETS))
  writeFileSync(`${ASSETS}/${name}.gz`, gzipSync(readFileSync(`${ASSETS}/${name}`), { level: 9 }))
