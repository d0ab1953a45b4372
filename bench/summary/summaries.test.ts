import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { projectDir } from '../measure/paths.ts'
import { table } from '../measure/report.ts'
import { isPublishable, ReportTarget } from '../measure/report-target.ts'
import { medianAt } from './report-cells.ts'
import { NOT_MEASURED, summaryPages } from './summaries.ts'

describe('the performance summaries', () => {
  it('have the figures of the reports', () => {
    for (const [path, text] of summaryPages())
      assert.equal(readFileSync(join(projectDir, path), 'utf8'), text, `${path} is out of date: npm run docs`)
  })

  it('find each of their figures in a report', () => {
    for (const [path, text] of summaryPages()) assert.ok(!text.includes(`| ${NOT_MEASURED} `), path)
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
