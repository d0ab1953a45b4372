import { NativeSelect, SimpleGrid, Text } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { ApiError } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { VerbPanel } from '../../parts/panel.tsx'
import { useKept } from '../../shell/use-kept.ts'
import { isKnown, numberText, secondsText, timeText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Chart, RateChart, type Rates } from './chart.tsx'
import type { Mark } from './chart-props.ts'
import { type Subject, useMarks } from './marks.ts'

interface StepRow extends Rates {
  readonly lag: Maybe<number>
  readonly lagMax: Maybe<number>
  readonly bytes: Maybe<number>
  readonly diskPercent: Maybe<number>
}

interface Forecast {
  readonly stepSeconds: number
  readonly lagPerSecond: Maybe<number>
  readonly lagGoneSeconds: Maybe<number>
  readonly diskFullSeconds: Maybe<number>
  readonly diskFullAt: Maybe<string>
}

const RANGE_SECONDS: Readonly<Record<string, number>> = {
  '15m': 900,
  '1h': 3600,
  '6h': 21_600,
  '24h': 86_400,
  '7d': 604_800,
}

const REFRESH_MS = 10_000
const SPAN_MS_MIN = 60_000
const LISTED_MARKS_MAX = 3

interface HistoryProps {
  readonly subject: Subject
  /** Shown instead if the brokers keep no history. */
  readonly fallback?: ReactNode
  readonly actions?: ReactNode
}

/** Charts of the past figures of a subject, with its forecasts, alerts and leader changes. */
export function HistoryPanel({ actions, fallback, subject }: HistoryProps): ReactNode {
  const [range, setRange] = useKept('historyRange', '15m')
  const { kind, ...input } = subject
  const query = useVerb<StepRow, Forecast>(`${kind} history`, { ...input, range }, { refreshMs: REFRESH_MS })
  const marks = useMarks(subject, query.isSuccess)
  // stays while the call is repeated
  const [isUnsupported, setUnsupported] = useState(false)
  if (!isUnsupported && query.error instanceof ApiError && query.error.kind === 'notSupported')
    setUnsupported(true)
  if (isUnsupported) return fallback
  const tools = (
    <>
      {actions}
      <NativeSelect
        size="xs"
        aria-label={t('Range of the charts')}
        value={range}
        onChange={({ currentTarget }) => setRange(currentTarget.value)}
        data={Object.entries(RANGE_SECONDS).map(([value, seconds]) => ({ value, label: rangeText(seconds) }))}
      />
    </>
  )
  return (
    <VerbPanel title={t('History')} query={query} actions={tools}>
      {(rows, { record }) => {
        const toMs = rows.at(-1)?.atMs
        if (toMs === undefined) return <Text size="sm">{t('Nothing was recorded in this range.')}</Text>
        // a history that is shorter than the range fills the width
        const firstMs = Math.min(rows[0]?.atMs ?? toMs, toMs - SPAN_MS_MIN)
        const fromMs = Math.max(toMs - 1000 * (RANGE_SECONDS[range] ?? 0), firstMs)
        const shown = marks.filter(({ endMs }) => (endMs ?? toMs) >= fromMs)
        return (
          <>
            <Charts kind={kind} rows={rows} frame={{ fromMs, toMs, marks: shown }} />
            {record && <Text size="sm">{forecastsOf(record, rows.at(-1)?.lag).join(' ')}</Text>}
            <Marks marks={shown} />
          </>
        )
      }}
    </VerbPanel>
  )
}

/** The history of all broker groups, or of a chosen one. */
export function BrokerHistory({
  brokers,
}: {
  readonly brokers: readonly { readonly broker: string }[]
}): ReactNode {
  const [broker, setBroker] = useKept('historyBroker', '')
  const names = [...new Set(brokers.map((row) => row.broker))]
  const choice = names.length > 1 && (
    <NativeSelect
      size="xs"
      aria-label={t('Broker of the charts')}
      value={broker}
      onChange={({ currentTarget }) => setBroker(currentTarget.value)}
      data={[{ value: '', label: t('All brokers') }, ...names]}
    />
  )
  return <HistoryPanel subject={{ kind: 'broker', broker: broker || undefined }} actions={choice} />
}

function rangeText(seconds: number): string {
  return seconds === 3600 ? t('{count} h', { count: '1' }) : secondsText(seconds)
}

interface ChartsProps {
  readonly kind: Subject['kind']
  readonly rows: readonly StepRow[]
  readonly frame: { readonly fromMs: number; readonly toMs: number; readonly marks: readonly Mark[] }
}

function Charts({ frame, kind, rows }: ChartsProps): ReactNode {
  const timesMs = rows.map(({ atMs }) => atMs)
  const chartOf = (title: string, unit: 'number' | 'bytes' | 'percent', field: keyof StepRow): ReactNode => (
    <Chart
      {...{ ...frame, title, unit, timesMs }}
      lines={[{ name: title, values: rows.map((row) => row[field]) }]}
    />
  )
  return (
    <SimpleGrid cols={{ base: 1, md: kind === 'topic' || kind === 'queue' ? 3 : 2 }}>
      <RateChart {...frame} rates={rows} />
      {chartOf(kind === 'queue' ? t('Messages') : t('Lag'), 'number', 'lagMax')}
      {kind !== 'group' && chartOf(t('Size'), 'bytes', 'bytes')}
      {kind === 'broker' && chartOf(t('Fullest disk'), 'percent', 'diskPercent')}
    </SimpleGrid>
  )
}

function forecastsOf(forecast: Forecast, lag: Maybe<number>): string[] {
  const { diskFullAt, diskFullSeconds, lagGoneSeconds, lagPerSecond } = forecast
  const sentences: string[] = []
  if (isKnown(lagGoneSeconds))
    sentences.push(t('At this rate, the backlog is gone in {time}.', { time: secondsText(lagGoneSeconds) }))
  else if (lag && isKnown(lagPerSecond))
    sentences.push(
      lagPerSecond >= 0.1
        ? t('The backlog grows by {count} per second.', { count: numberText(lagPerSecond) })
        : t('The backlog is not shrinking.'),
    )
  if (isKnown(diskFullAt))
    sentences.push(
      t('At this rate, the disk of {broker} is full in {time}.', {
        broker: diskFullAt,
        time: secondsText(diskFullSeconds),
      }),
    )
  return sentences
}

/** The newest marks as text. */
function Marks({ marks }: { readonly marks: readonly Mark[] }): ReactNode {
  const moreCount = marks.length - LISTED_MARKS_MAX
  return (
    <div style={{ overflowWrap: 'anywhere' }}>
      {marks.slice(0, LISTED_MARKS_MAX).map(({ atMs, kind, text }) => (
        <Text key={`${atMs} ${text}`} size="xs">
          <b>{kind === 'alert' ? `│ ${t('Alert')}` : `┊ ${t('Leader change')}`}</b>
          {` ${timeText(atMs)} · ${text}`}
        </Text>
      ))}
      {moreCount > 0 && (
        <Text size="xs">
          {t('The tables of the page Brokers have {count} more.', { count: numberText(moreCount) })}
        </Text>
      )}
    </div>
  )
}
