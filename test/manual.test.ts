// Keeps the manual short, and its guides about today's product.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

/** Relative to the compiled file in `dist/test/`. */
const projectDir = fileURLToPath(new URL('../../', import.meta.url))

const MANUAL_WORDS_MAX = 165_000
const ALL_GUIDES_WORDS_MAX = 75_000
const GUIDE_WORDS_MAX = 2000
const README_WORDS_MAX = 900
const PERFORMANCE_PAGES_MAX = 8

const NOT_A_GUIDE = /^docs\/((reference|protocol|internals|decisions)\/|performance|glossary\.md)/

/** The only guide that may name feature levels and older releases. */
const UPGRADE_PAGE = 'docs/operations/upgrade.md'

/** The index must list each page, so also that on feature levels. */
const INDEX_ENTRY = /\[[^\]]*\]\(reference\/feature-levels\.md\)/

/** A level with a number counts only after a preposition, because delays and MQTT have levels too. */
const FEATURE_LEVEL =
  /\bfeature[\s-]+levels?\b|\b(?:at|below|before|from|since|needs?|requires?)\s+level\s+\d+/gi

const REPORT = /<!-- bench:(\S+) -->(.*?)<!-- \/bench:\1 -->/gs

/** The line below the head of a table, and then a row with a digit. */
const ROW_WITH_FIGURE = /^\|[ -]+\|.*\n\|.*\d/m

/** `docs/api` is generated on demand, and not in git. */
const pages = readdirSync(join(projectDir, 'docs'), { recursive: true, encoding: 'utf8' })
  .map((name) => `docs/${name.replaceAll('\\', '/')}`)
  .filter((path) => path.endsWith('.md') && !path.startsWith('docs/api/'))

const guides = pages.filter((page) => !NOT_A_GUIDE.test(page))

function read(page: string): string {
  return readFileSync(join(projectDir, page), 'utf8')
}

/** Counts as `wc -w` does, so each bar of a table is a word. */
function wordsOf(...paths: string[]): number {
  return paths.reduce((sum, path) => sum + (read(path).match(/\S+/g)?.length ?? 0), 0)
}

function assertAtMost(count: number, max: number, what: string): void {
  assert.ok(count > 0 && count <= max, `${what}: ${count}, but the limit is ${max}`)
}

/** Returns the matches in the text that the readers of guides see, which leaves out the targets of links. */
function mentionsOf(pattern: RegExp): string[] {
  return guides
    .filter((page) => page !== UPGRADE_PAGE)
    .flatMap((page) => {
      const text = page === 'docs/README.md' ? read(page).replace(INDEX_ENTRY, '') : read(page)
      return (text.replace(/\]\([^)]*\)/g, ']').match(pattern) ?? []).map((found) => `${page}: ${found}`)
    })
}

describe('the manual', () => {
  it('stays within its limit of words', () => {
    assertAtMost(wordsOf(...pages), MANUAL_WORDS_MAX, 'words in docs/')
  })

  it('stays within its limit for all guides', () => {
    assertAtMost(wordsOf(...guides), ALL_GUIDES_WORDS_MAX, 'words in guides')
  })

  it('has no long guide', () => {
    const long = guides.filter((page) => wordsOf(page) > GUIDE_WORDS_MAX)
    assert.deepEqual(
      long.map((page) => `${page}: ${wordsOf(page)} words`),
      [],
    )
  })

  it('has a short README', () => {
    assertAtMost(wordsOf('README.md'), README_WORDS_MAX, 'words in README.md')
  })

  it('has few pages on performance', () => {
    const count = pages.filter((page) => page.startsWith('docs/performance')).length
    assertAtMost(count, PERFORMANCE_PAGES_MAX, 'pages on performance')
  })

  it('has figures in each report', () => {
    const reports = ['README.md', 'README.zh-CN.md', ...pages].flatMap((page) =>
      [...read(page).matchAll(REPORT)].map(([, name, text = '']) => ({ place: `${page}: ${name}`, text })),
    )
    assert.ok(reports.length > 0)
    assert.deepEqual(
      reports.filter(({ text }) => !ROW_WITH_FIGURE.test(text)).map(({ place }) => place),
      [],
    )
  })

  it('names feature levels in no guide but that on upgrades', () => {
    assert.deepEqual(mentionsOf(FEATURE_LEVEL), [])
  })

  it('names older releases in no guide but that on upgrades', () => {
    const [, ...older] = [...read('CHANGELOG.md').matchAll(/^## \[(\d+)\.(\d+)\.\d+\]/gm)]
    assert.ok(older.length > 0)
    // Without its third number, a version counts only after the name, as in "TernMQ 0.2".
    const forms = older.map(([, major, minor]) => `${major}\\.${minor}`).join('|')
    assert.deepEqual(
      mentionsOf(
        new RegExp(`(?<![\\w.])(?:${forms})\\.\\d+(?!\\.?\\d)|TernMQ\\s+(?:${forms})(?!\\.?\\d)`, 'g'),
      ),
      [],
    )
  })
})
