import { type Metric, type Sample, type Samples, seriesOf } from '../base/metric.ts'
import type { WorkSlices } from '../base/work-slices.ts'

/** The approximate number of characters in one output chunk. */
const CHUNK_LENGTH = 32 * 1024

/** Writes metrics in Prometheus' text format 0.0.4, in time slices. */
export class MetricsText {
  readonly #slices: WorkSlices
  readonly #sharedLabels: string
  #text = ''
  #separator = ''

  /** @param sharedLabels labels of all series */
  constructor(slices: WorkSlices, sharedLabels: Sample['labels']) {
    this.#slices = slices
    this.#sharedLabels = labelText(sharedLabels)
  }

  /** Appends metrics to the text, and yields each chunk that is full. */
  async *add<Source>(metrics: readonly Metric<Source>[], source: Source): AsyncGenerator<string> {
    for (const metric of metrics) {
      const { help, kind, name } = metric
      this.#text += `${this.#separator}# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`
      this.#separator = '\n'
      yield* this.#addSeries(name, await seriesOf(metric, source))
    }
  }

  async *#addSeries(name: string, samples: Samples): AsyncGenerator<string> {
    for (const sample of samples) {
      if (this.#slices.isDue()) await this.#slices.pause()
      if (!sample) continue
      this.#text += `${name}${this.#labelsInBraces(labelText(sample.labels))} ${valueText(sample.value)}\n`
      if (this.#text.length >= CHUNK_LENGTH) yield this.takeRest()
    }
  }

  /** Returns the text that `add` has not returned yet. */
  takeRest(): string {
    const text = this.#text
    this.#text = ''
    return text
  }

  #labelsInBraces(labels: string): string {
    const shared = this.#sharedLabels
    if (labels === '') return shared === '' ? '' : `{${shared}}`
    return shared === '' ? `{${labels}}` : `{${labels},${shared}}`
  }
}

function labelText(labels: Sample['labels']): string {
  let text = ''
  for (const name in labels) text += `${text === '' ? '' : ','}${name}="${escaped(labels[name] ?? '')}"`
  return text
}

function escaped(value: string): string {
  return /["\\\n]/.test(value) ? value.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n') : value
}

function valueText(value: number): string {
  if (Number.isFinite(value) || Number.isNaN(value)) return String(value)
  return value < 0 ? '-Inf' : '+Inf'
}
