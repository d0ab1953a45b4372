import { decodeTrend, TREND_RANGES } from '../../protocol/body/trends.ts'
import { mergeListsOfServers, type Server } from '../cluster/ask-all.ts'
import type { Fields } from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { oneOf } from '../option.ts'
import { spanText, timeCells } from '../output/rows.ts'
import { type Output, type Row, table, type VerbContext } from '../verb.ts'
import { diskForecast, type LagForecast, lagForecast } from './forecast.ts'
import { mergedTrend, type ReplicaTrend } from './merged-trend.ts'
import { withShortTimeouts } from './short-timeouts.ts'

export const trendRangeOption = oneOf('1h', TREND_RANGES, 'how far to look back')

export const trendTexts = {
  empty: 'Nothing was recorded in this range.',
  needs: 'Only TernMQ brokers from 0.12.0 on keep a history, unless historyBytesMax is 0.',
}

/** Fetches the metric history from all replicas, because each has the rates only for the time it was leader. */
export async function trendsAt(
  given: VerbContext,
  brokers: readonly Server[],
  code: RequestId,
  fields: Fields,
): Promise<ReplicaTrend[]> {
  const context = withShortTimeouts(given)
  const found = await mergeListsOfServers(context, brokers, async ({ address }) => {
    const { body } = await context.cluster.broker(address, code, fields)
    return body.length > 0 ? [decodeTrend(body)] : []
  })
  return found.map(({ item, server: { address, brokerName } }) => {
    if (item.isLeftOut)
      context.warn(`${brokerName} at ${address} is left out: its history is full. Raise historyBytesMax`)
    return { ...item, address, brokerName }
  })
}

export function trendOutput({ clock }: VerbContext, trends: readonly ReplicaTrend[]): Output {
  const { stepSeconds, steps } = mergedTrend(trends)
  const [lag, disk] = [lagForecast(steps), diskForecast(trends)]
  const rows = steps.map(
    ({ atMs, isComplete: _, ...figures }): Row => ({ ...timeCells('at', atMs, clock), ...figures }),
  )
  const isKnown = (name: string): boolean => rows.some((row) => row[name] !== undefined)
  const columns = ['at', 'inPerSecond', 'outPerSecond', 'lag', 'lagMax', 'bytes', 'diskPercent'].filter(
    isKnown,
  )
  const notes = [
    ...(steps.at(-1)?.lag ? lagNotes(lag) : []),
    ...(disk
      ? [`At this rate, the disk of ${disk.diskFullAt} is full in ${spanText(disk.diskFullSeconds * 1000)}.`]
      : []),
  ]
  return {
    ...table(rows, columns, notes.length > 0 ? notes : undefined),
    spare: ['lagMax'],
    record: { stepSeconds, ...lag, ...disk },
  }
}

function lagNotes({ lagGoneSeconds, lagPerSecond }: LagForecast): string[] {
  if (lagGoneSeconds !== undefined)
    return [`At this rate, the backlog is gone in ${spanText(lagGoneSeconds * 1000)}.`]
  if (lagPerSecond === undefined) return []
  return [
    lagPerSecond > 0 ? `The backlog grows by ${lagPerSecond} per second.` : 'The backlog is not shrinking.',
  ]
}
