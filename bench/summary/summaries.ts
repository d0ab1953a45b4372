import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectDir } from '../measure/paths.ts'
import { replaceSection, sectionOf, table } from '../measure/report.ts'
import { HEADLINES, type Headline, type Language } from './headline-rows.ts'
import { largeCluster } from './large-cluster.ts'
import { medianAt, numberOf } from './report-cells.ts'
import { pageOf } from './sections.ts'

/** Replaces a figure that its report does not have. */
export const NOT_MEASURED = 'not measured'

const TEXTS = {
  en: {
    head: ['figure', 'TernMQ', 'other broker'],
    legend: 'These are medians on two cores, which client and broker share. The better figure is bold.',
  },
  zh: {
    head: ['指标', 'TernMQ', '对比对象'],
    legend: '以下数值均为中位数，客户端与 Broker 共用两个核心。较优的数值以粗体显示。',
  },
} as const

/** Returns a report by the name of its section. */
type Reports = (section: string) => string

export const publishedReport: Reports = (section) => sectionOf(read(pageOf(section)), section)

/** The files with a summary as they must be, by their paths in the project. */
export function summaryPages(): Map<string, string> {
  const summaries = {
    'README.md': headlines(publishedReport, 'en'),
    'README.zh-CN.md': headlines(publishedReport, 'zh'),
    'docs/operations/sizing.md': largeCluster(publishedReport('catalogue')),
  }
  return new Map(
    Object.entries(summaries).map(([path, text]) => [path, replaceSection(read(path), 'summary', text)]),
  )
}

export function writeSummaries(): void {
  for (const [path, text] of summaryPages()) writeFileSync(join(projectDir, path), text)
}

/** The README's table. Each row links to the page with its command, machine and commit. */
export function headlines(reports: Reports, language: Language): string {
  const { head, legend } = TEXTS[language]
  const rows = HEADLINES.map((row) => {
    const [ours = '', theirs] = figuresOf(row, reports(row.section))
    return [row.about[language], ours, `[${row.peer}](${pageOf(row.section)}): ${theirs}`]
  })
  return `${legend}\n\n${table(head, rows)}`
}

/** TernMQ's figure and the peer's, with the better one in bold. */
function figuresOf({ better, ours, theirs }: Headline, report: string): string[] {
  const medians = [ours, theirs].map((cell) => medianAt(report, cell) ?? NOT_MEASURED)
  const best = (better === 'higher' ? Math.max : Math.min)(...medians.map(numberOf))
  return medians.map((median) => (numberOf(median) === best ? `**${median}**` : median))
}

function read(path: string): string {
  return readFileSync(join(projectDir, path), 'utf8')
}
