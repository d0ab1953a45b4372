import { MqError } from '../../base/errors.ts'
import { sizeText } from '../../base/written/amounts.ts'
import { STUCK_MS } from '../../protocol/model/destinations.ts'
import { isForbidden } from '../cluster/cluster.ts'
import { integer, required } from '../option.ts'
import { countText, spanText } from '../output/rows.ts'
import { brokerRow, brokerSummaries } from '../reports/broker-summaries.ts'
import { clusterProblems } from '../reports/cluster-problems.ts'
import { maxOf, sumOf } from '../reports/merge.ts'
import {
  destinationReports,
  mergedDestinations,
  type OverviewScope,
  overviewOf,
  topOf,
} from '../reports/overview.ts'
import { destinationRows, totalsText } from '../reports/overview-rows.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import {
  done,
  JsonOnly,
  type Output,
  type Row,
  table,
  type Value,
  type Verb,
  type VerbContext,
  verb,
} from '../verb.ts'
import { brokerOptions } from './selection.ts'

const PROBLEMS_SHOWN_MAX = 5
const MAX_RANGE = { min: 1, max: 200 }
const NOTHING_TEXT = 'No topic, group, queue or session that you may see has messages.'

const overviewVerb = verb('cluster', 'overview', {
  about: 'show the totals of all protocols, and the largest and busiest topics, groups, queues and sessions',
  empty: NOTHING_TEXT,
  options: {
    max: integer(10, MAX_RANGE, 'rows for each of backlog, dead letters, size and rates'),
    ...brokerOptions,
  },
  api: { changes: false, rows: 'Destination', record: 'Overview' },
  mcp: {
    about:
      'Totals of all protocols, and the topics, groups, queues and MQTT sessions with the most backlog, dead letters, bytes and traffic.',
    paging: 'skip',
    keepsMax: true,
  },
  run: (context, input) => overviewTable(context, new ReportingCluster(context), input),
})

const searchVerb = verb('cluster', 'search', {
  about: 'find topics, queues, exchanges and MQTT sessions by a part of their name',
  empty: 'Nothing matches.',
  options: {
    contains: required('text', 'a part of the name'),
    max: integer(20, MAX_RANGE, 'maximum number of rows'),
    ...brokerOptions,
  },
  positional: ['contains'],
  api: { changes: false, rows: 'Destination' },
  async run(context, input) {
    if (input.contains === '')
      throw new MqError('invalidParameter', 'the text to search for must not be empty')
    const found = mergedDestinations(await destinationReports(new ReportingCluster(context), input))
    return table(await destinationRows(context, topOf(found, input)), [
      'kind',
      'name',
      'vhost',
      'broker',
      'state',
      'backlog',
    ])
  },
})

const statusVerb = verb('', 'status', {
  about: 'show the overview of all protocols: rates, backlogs, disks and problems',
  options: {
    max: integer(5, MAX_RANGE, 'rows for each of backlog, dead letters, size and rates'),
    ...brokerOptions,
  },
  async run(context, input) {
    const survey = new ReportingCluster(context)
    const [overview, health] = await Promise.all([
      overviewTable(context, survey, input),
      healthOf(context, survey, input),
    ])
    const note = [overview.note ?? [], health.lines].flat()
    if (!context.isJson && overview.rows.length > 0) return { ...overview, note }
    return done([NOTHING_TEXT, ...note], {
      ...overview.record,
      ...health.record,
      destinations: new JsonOnly(overview.rows),
    })
  },
})

export const overviewVerbs: readonly Verb[] = [overviewVerb, searchVerb, statusVerb]

async function overviewTable(
  context: VerbContext,
  survey: ReportingCluster,
  scope: OverviewScope,
): Promise<Output & { kind: 'table' }> {
  const { top, totals } = await overviewOf(survey, scope, await destinationReports(survey, scope))
  const vhost = top.some((each) => (each.vhost ?? '/') !== '/') ? ['vhost'] : []
  const figures = [
    'backlog',
    'ageSeconds',
    'deadLetters',
    'bytes',
    'consumers',
    'inPerSecond',
    'outPerSecond',
  ]
  return {
    ...table(
      await destinationRows(context, top),
      ['kind', 'name', ...vhost, 'state', ...figures],
      totalsText(totals),
    ),
    record: totals,
    shown: {
      ageSeconds: { heading: 'oldest', text: (seconds: Value) => spanText(Number(seconds) * 1000) },
      deadLetters: { heading: 'dead' },
      bytes: { heading: 'size', text: (bytes: Value) => sizeText(Number(bytes)) },
      inPerSecond: { heading: 'in/s' },
      outPerSecond: { heading: 'out/s' },
    },
    spare: ['consumers', 'outPerSecond', 'inPerSecond', 'bytes'],
  }
}

/** Describes the brokers and the problems, which need a right to the cluster. */
async function healthOf(
  context: VerbContext,
  survey: ReportingCluster,
  scope: OverviewScope,
): Promise<{ lines: string[]; record: Row }> {
  try {
    const brokers = (await brokerSummaries(survey, scope)).map((broker) => brokerRow(survey, broker))
    const { leftOut, problems } = await clusterProblems(survey, scope, STUCK_MS, await context.modules())
    const [inPerSecond = 0, outPerSecond = 0, diskPercent] = [
      ...['inPerSecond', 'outPerSecond'].map((name) => sumOf(brokers.map((row) => Number(row[name] ?? 0)))),
      maxOf(brokers.map((row) => Number(row.diskPercent ?? 0))),
    ]
    const brokersUp = brokers.filter(({ isUp }) => isUp).length
    const more = leftOut + problems.length - PROBLEMS_SHOWN_MAX
    const lines = [
      `In ${Math.round(inPerSecond)}/s, out ${Math.round(outPerSecond)}/s. Brokers up: ${brokersUp} of ${brokers.length}. Fullest disk: ${diskPercent} %.`,
      ...problems
        .slice(0, PROBLEMS_SHOWN_MAX)
        .flatMap(({ command, finding, severity }) => [`${severity}: ${finding}`, `  ${command}`]),
      ...(problems.length === 0 ? ['No problems were found.'] : []),
      ...(more > 0 ? [`${countText(more, 'more problem')}: ternmq cluster problems`] : []),
    ]
    const figures = { inPerSecond, outPerSecond, diskPercent, brokersUp, brokers: brokers.length }
    return { lines, record: { ...figures, problems: new JsonOnly(problems) } }
  } catch (error) {
    if (!isForbidden(error)) throw error
    return { lines: ['You have no rights to the cluster, so brokers and problems are left out.'], record: {} }
  }
}
