// `npm run suite -- site`: builds the manual's site, and reads it in Chromium. Requires the npm registry.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { extname } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { launchChromium } from '../../dist/test/browser/chromium.js'

const SITE = 'dist/site'
const TYPES = { '.css': 'text/css', '.html': 'text/html', '.js': 'text/javascript', '.svg': 'image/svg+xml' }
const DESKTOP = { width: 1440, height: 900 }
const PHONE = { width: 390, height: 844 }

const fileOf = ({ pathname }) => `${SITE}${decodeURIComponent(pathname).replace(/\/$/, '/index.html')}`
const read = (path) => readFileSync(path, 'utf8')

const server = createServer((request, response) => {
  const file = fileOf(new URL(request.url, 'http://site'))
  if (!existsSync(file)) return void response.writeHead(404).end()
  response.writeHead(200, { 'content-type': TYPES[extname(file)] ?? 'application/octet-stream' })
  response.end(readFileSync(file))
})

let browser
let origin
let pages

/** Opens a page. The test fails on an error in it, and on a request to another host, which is not sent. */
async function visit(path, viewport, work) {
  const tab = await browser.newPage({ viewport })
  const problems = []
  tab.on('pageerror', (error) => problems.push(error.message))
  tab.on('console', (line) => line.type() === 'error' && problems.push(line.text()))
  await tab.route(
    (url) => url.origin !== origin,
    (route) => {
      problems.push(`request to ${route.request().url()}`)
      return route.abort()
    },
  )
  try {
    await tab.goto(`${origin}/${path}`, { waitUntil: 'networkidle' })
    await work(tab)
  } finally {
    await tab.close()
    assert.deepEqual(problems, [], path)
  }
}

describe('the site of the manual', () => {
  before(async () => {
    execFileSync(process.execPath, ['scripts/docs.mjs', 'site'], { stdio: ['ignore', 2, 2] })
    pages = readdirSync(SITE, { recursive: true }).filter((name) => name.endsWith('.html'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    origin = `http://127.0.0.1:${server.address().port}`
    browser = await launchChromium()
  })

  after(async () => {
    await browser?.close()
    server.close()
  })

  it('has each page of docs/', () => {
    const sources = readdirSync('docs', { recursive: true }).filter((name) => /^(?!api\/).*\.md$/.test(name))
    const pageOf = (name) => `docs/${name.replace('README.md', 'index.md').replace(/md$/, 'html')}`
    assert.deepEqual(
      sources.filter((name) => !pages.includes(pageOf(name))),
      [],
    )
  })

  it('links only to its own files and headings, and loads nothing from elsewhere', () => {
    const broken = pages.flatMap((page) =>
      [...read(`${SITE}/${page}`).matchAll(/<(a|img|link|script)\b[^>]* (?:href|src)="([^"]+)"/g)]
        .filter(([, tag, link]) => {
          const url = new URL(link, `${origin}/${page}`)
          if (url.origin !== origin) return tag !== 'a' && url.protocol !== 'data:'
          const id = decodeURIComponent(url.hash.slice(1))
          return !existsSync(fileOf(url)) || (id !== '' && !read(fileOf(url)).includes(` id="${id}"`))
        })
        .map(([, , link]) => `${page}: ${link}`),
    )
    assert.deepEqual(broken, [])
  })

  it('draws each diagram, and fits a phone', async () => {
    const drawn = pages.filter((page) => read(`${SITE}/${page}`).includes('class="diagram"'))
    assert.ok(drawn.length > 0)
    for (const page of ['index.html', 'docs/reference/settings.html', ...drawn])
      await visit(page, PHONE, async (tab) => {
        await tab.waitForFunction(() => !document.querySelector('.diagram:empty'))
        assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), PHONE.width, page)
      })
  })

  it('has the sections of the index as its navigation', () =>
    visit('', DESKTOP, async (tab) => {
      const [, heading] = /^## (.*)$/m.exec(read('docs/README.md'))
      const group = tab.locator('.VPSidebarItem.level-0').first()
      assert.equal(await group.locator('h2').textContent(), heading)
      await group.getByRole('link').first().click()
      await tab.locator('.pager-link.next').click()
      await tab.waitForURL(`${origin}${await group.getByRole('link').nth(1).getAttribute('href')}`)
    }))

  for (const viewport of [DESKTOP, PHONE])
    it(`finds a setting at a width of ${viewport.width}`, () =>
      visit('', viewport, async (tab) => {
        await tab.getByRole('button', { name: 'Search' }).click()
        await tab.locator('#localsearch-input').fill('memoryBytesMax')
        await tab.locator('.VPLocalSearchBox .result').first().click()
        await tab.locator('.vp-doc').getByText('memoryBytesMax').first().waitFor()
        assert.match(tab.url(), /\/docs\//)
      }))
})
