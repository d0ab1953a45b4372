import { readFileSync, writeFileSync } from 'node:fs'
import { excerptOf } from '../summary/excerpt.ts'
import { SECTIONS } from '../summary/sections.ts'
import { writeSummaries } from '../summary/summaries.ts'
import { UNCOMMITTED } from './machine.ts'
import { replaceSection } from './report.ts'
import { requireCommittedTree } from './source-tree.ts'

/** Writes a report to standard output and, with `--write`, into a page and the summaries. The manual gets an excerpt. */
export class ReportTarget {
  readonly #path: string | undefined
  readonly #section: string

  /**
   * Checks the options before the measurement starts.
   * @throws RangeError if the page has no markers for the section, or the figures would not be fit to publish
   */
  constructor(options: { readonly write?: string | undefined; readonly quick?: boolean }, section: string) {
    this.#path = options.write
    this.#section = section
    if (options.write === undefined) return
    if (options.quick) throw new RangeError('--write cannot be combined with --quick, which is only a trial')
    requireCommittedTree()
    replaceSection(readFileSync(options.write, 'utf8'), section, '')
  }

  /** @throws RangeError if the results of `--from` are not fit to publish */
  write(report: string): void {
    process.stdout.write(`\n${report}\n`)
    if (this.#path === undefined) return
    if (!isPublishable(report))
      throw new RangeError('--write refuses results of an uncommitted tree or of --quick')
    const tables = SECTIONS[this.#section]?.tables
    const text = tables ? excerptOf(report, tables) : report
    writeFileSync(this.#path, replaceSection(readFileSync(this.#path, 'utf8'), this.#section, text))
    writeSummaries()
  }
}

/** Whether a report is neither from an uncommitted tree nor from a trial. */
export function isPublishable(report: string): boolean {
  return !report.includes(UNCOMMITTED) && !/`npm run bench [^`]*--quick/.test(report)
}
