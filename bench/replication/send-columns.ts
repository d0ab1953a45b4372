import { formatSpread, spreadOf } from '../measure/spread.ts'
import type { SendFigures } from './synchronous-sends.ts'

/** @param brokers whose CPU time counts, such as `both brokers` */
export function sendHead(brokers: string): string[] {
  return ['runs', `CPU us/msg of ${brokers}`, 'msgs/s', 'p50 us', 'p99 us', 'refused']
}

/** Cells below `sendHead` for the runs of one server. */
export function sendCells(readings: readonly SendFigures[]): string[] {
  const cell = (digits: number, figure: keyof SendFigures) =>
    formatSpread(spreadOf(readings.map((reading) => reading[figure])), digits)
  return [
    String(readings.length),
    cell(1, 'cpuUsPerMessage'),
    cell(0, 'messagesPerS'),
    cell(0, 'p50Us'),
    cell(0, 'p99Us'),
    cell(0, 'refused'),
  ]
}
