// Builds the manual as a static site in dist/site/, with VitePress. Like TypeDoc in docs-api.mjs, it is
// installed in a temporary folder. Requires the npm registry. Further arguments go to `vitepress build`, such as
// `--base /manual/` for a site below the root of its host.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { sidebarOf } from './site/sidebar.mjs'
import { stagePages } from './site/stage-pages.mjs'

const PACKAGES = ['vitepress@1.6.4', 'mermaid@11.17.2']
const INDEX = 'docs/README.md'
const OUT = 'dist/site'

const dir = realpathSync(mkdtempSync(join(tmpdir(), 'ternmq-site-')))
try {
  const broken = stagePages(['README.md', INDEX], dir)
  if (broken.length > 0) throw new Error(`links to missing files:\n  ${broken.join('\n  ')}`)
  const sidebar = sidebarOf(readFileSync(INDEX, 'utf8'), INDEX)
  const config = join(dir, '.vitepress')
  cpSync('scripts/site/vitepress', config, { recursive: true })
  writeFileSync(join(config, 'sidebar.json'), JSON.stringify(sidebar))
  writeFileSync(join(dir, 'package.json'), '{"private":true,"type":"module"}')
  const options = { cwd: dir, stdio: 'inherit' }
  execFileSync(
    'npm',
    ['install', '--no-audit', '--no-fund', '--loglevel=error', '--ignore-scripts', ...PACKAGES],
    options,
  )
  rmSync(OUT, { recursive: true, force: true })
  execFileSync(
    process.execPath,
    ['node_modules/vitepress/bin/vitepress.js', 'build', '--outDir', resolve(OUT), ...process.argv.slice(3)],
    options,
  )
  process.stdout.write(
    `The site is in ${OUT}. To view it: python3 -m http.server --bind 127.0.0.1 -d ${OUT}\n`,
  )
} catch (error) {
  process.stderr.write(`The site was not built: ${error.message}\n`)
  process.exitCode = 1
} finally {
  rmSync(dir, { recursive: true, force: true })
}
