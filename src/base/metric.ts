/** Most series per metric. Clients choose the names in labels, so their number has no other limit. */
export const SERIES_MAX = 20_000

/** One value of a metric. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

/** A metric's samples; those with equal labels are summed. Yielding undefined lets the scrape pause. */
export type Samples = Iterable<Sample | undefined>

/** A metric, and how its values are read from `Source` during a scrape. */
export interface Metric<Source> {
  readonly name: string
  readonly help: string
  readonly kind: 'counter' | 'gauge'
  readonly labels: readonly string[]
  /** Whether no two samples have the same labels, so that they need not be kept to add them up. */
  readonly isDistinct?: boolean
  readonly samples: (source: Source) => Samples | Promise<Samples>
}

export function counter<Source>(
  name: string,
  help: string,
  labels: readonly string[],
  samples: Metric<Source>['samples'],
): Metric<Source> {
  return { name, help, kind: 'counter', labels, samples }
}

export function gauge<Source>(
  name: string,
  help: string,
  labels: readonly string[],
  samples: Metric<Source>['samples'],
): Metric<Source> {
  return { name, help, kind: 'gauge', labels, samples }
}

/** Marks a metric whose samples all have different labels, so that they need not be summed. */
export function withDistinctLabels<Source>(metric: Metric<Source>): Metric<Source> {
  return { ...metric, isDistinct: true }
}

export function singleSample(value: number, labels: Sample['labels'] = {}): Sample[] {
  return [{ labels, value }]
}

/** Returns metrics that read from `source`, so that those of several sources fit into one list. */
export function boundTo<Source>(metrics: readonly Metric<Source>[], source: Source): Metric<undefined>[] {
  return metrics.map((metric) => ({ ...metric, samples: () => metric.samples(source) }))
}

/** Reads a metric: at most `SERIES_MAX` samples, each with other labels. */
export async function seriesOf<Source>(metric: Metric<Source>, source: Source): Promise<Samples> {
  const samples = await metric.samples(source)
  return metric.isDistinct ? limitSamples(samples) : sumSamples(samples, metric.labels.length === 0)
}

function* limitSamples(samples: Samples): Samples {
  let count = 0
  for (const sample of samples) {
    yield sample
    if (sample && ++count === SERIES_MAX) return
  }
}

/**
 * Adds up samples with the same labels.
 * @param isSingle whether the metric has no labels; it always has a value then
 */
function* sumSamples(samples: Samples, isSingle: boolean): Samples {
  const series = new Map<string, Sample>(isSingle ? [['', { labels: {}, value: 0 }]] : [])
  for (const sample of samples) {
    yield undefined
    if (!sample) continue
    const key = Object.values(sample.labels).join('\n')
    const known = series.get(key)
    if (!known && series.size === SERIES_MAX) break
    series.set(key, known ? { labels: known.labels, value: known.value + sample.value } : sample)
  }
  yield* series.values()
}
