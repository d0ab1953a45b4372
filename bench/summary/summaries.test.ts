import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { projectDir } from '../measure/paths.ts'
import { table } from '../measure/report.ts'
import { isPublishable, ReportTarget } from '../measure/report-target.ts'
import { HEADLINES } from './headline-rows.ts'
import { medianAt, tablesOf } from './report-cells.ts'
import { pageOf, SECTIONS } from './sections.ts'
import { headlines, NOT_MEASURED, publishedReport, summaryPages } from './summaries.ts'

describe('the performance summaries', () => {
  it('have the figures of the reports', () => {
    for (const [path, text] of summaryPages())
      assert.equal(readFileSync(join(projectDir, path), 'utf8'), text, `${path} is out of date: npm run docs`)
  })

  it('find each of their figures in a report', () => {
    for (const [path, text] of summaryPages())
      assert.ok(!text.includes(` ${NOT_MEASURED} `) && !text.includes('NaN'), path)
  })

  it('give the README one table of at most eight figures, with the better one in bold', () => {
    assert.ok(HEADLINES.length <= 8)
    const report = table(
      ['figure', 'TernMQ', 'Kafka', 'RabbitMQ 4.2.5'],
      [
        ['first stored record, ms', '1,200 (900..1,300)', '950', '-'],
        ['classic: msgs/s', '1,200', '-', '950'],
      ],
    )
    const [only, ...others] = tablesOf(headlines(() => report, 'en'))
    const figuresOf = (about: string): unknown =>
      only?.rows.find(([first]) => first?.startsWith(about))?.slice(1)
    assert.deepEqual(others, [])
    assert.deepEqual(figuresOf('start'), ['1,200', '[Kafka](docs/performance/kafka.md): **950**'])
    assert.deepEqual(figuresOf('classic'), ['**1,200**', '[RabbitMQ](docs/performance/amqp.md): 950'])
  })

  it('rest on pages that have exactly the declared reports, each with its tables and its commit', () => {
    const found = readdirSync(join(projectDir, 'docs/performance')).flatMap((name) => {
      const page = `docs/performance/${name}`
      const markers = readFileSync(join(projectDir, page), 'utf8').matchAll(/<!-- bench:(\S+) -->/g)
      return [...markers].map(([, section]) => [section, page])
    })
    assert.deepEqual(
      found.toSorted(),
      Object.keys(SECTIONS)
        .map((name) => [name, pageOf(name)])
        .toSorted(),
    )
    for (const [name, { tables }] of Object.entries(SECTIONS)) {
      assert.equal(tablesOf(publishedReport(name)).length, tables.length, name)
      assert.match(publishedReport(name), /^Commit [\da-f]+, \d+ cores /m, name)
    }
  })

  it('take a median from the table that has both its row and its column', () => {
    const rates = table(
      ['load', 'server', 'msgs/s'],
      [
        ['send', 'a', '1,200 (900..1,300)'],
        ['send', 'b', '-'],
      ],
    )
    const report = `${table(['load', 'server', 'KiB'], [['send', 'a', '7.5']])}\n\n${rates}`
    const at = (server: string, column: string): string | undefined =>
      medianAt(report, { row: ['send', server], column })
    assert.deepEqual([at('a', 'msgs/s'), at('a', 'KiB')], ['1,200', '7.5'])
    for (const missing of [at('b', 'msgs/s'), at('c', 'msgs/s'), at('a', 'p99')])
      assert.equal(missing, undefined)
  })

  it('rest on no trial and no uncommitted tree', () => {
    assert.equal(isPublishable('TernMQ 1.0.0 (1234567-dirty)'), false)
    assert.equal(isPublishable('TernMQ 1.0.0 (1234567). Command: `npm run bench -- raw --quick`.'), false)
    assert.throws(() => new ReportTarget({ write: 'page.md', quick: true }, 'raw'), /--quick/)
    const dir = join(projectDir, 'docs/performance')
    for (const name of readdirSync(dir)) assert.ok(isPublishable(readFileSync(join(dir, name), 'utf8')), name)
  })
})
