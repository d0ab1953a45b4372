import { MqError } from '../../../base/errors.ts'
import { durationMsOf } from '../../../base/written/amounts.ts'
import { type InputOf, type Option, optionalInteger, optionalOneOf, text } from '../../option.ts'
import type { CapacityQuery } from './capacity.ts'
import { SECONDS_PER_DAY } from './sizing.ts'

/** The default retention in days, the same as the default of `fileReservedTime`. */
const DEFAULT_RETENTION_DAYS = 3
const DAYS_MAX = 36_500
const DEFAULT_PRODUCERS = 64
const DEFAULT_LOAD_PERCENT = 60
/** Maximum body bytes in flight in a benchmark, as a Raft group refuses sends while 24 MiB are uncommitted. */
const RAFT_BYTES_MAX = 20 * 1024 * 1024

/** The `ternmq bench` options that require `--capacity`. They have no defaults, so that use without it is detected. */
export const capacityOptions = {
  days: daysOption(
    `capacity: days for which messages are kept, or a time such as 12h (default ${DEFAULT_RETENTION_DAYS})`,
  ),
  replicas: optionalInteger(
    { min: 1, max: 9 },
    'capacity: copies of each message. 2 is a master with a slave, more is a Raft group (default 1)',
  ),
  groups: optionalInteger(
    { min: 0, max: 100_000 },
    'capacity: consumer groups that read each message (default 1)',
  ),
  peakRate: optionalInteger(
    { min: 1, max: 1e9 },
    'capacity: messages per second at the peak (default: --rate)',
  ),
  producers: optionalInteger(
    { min: 1, max: 256 },
    `capacity: producers of the trial, each with a connection and one send in flight (default ${DEFAULT_PRODUCERS})`,
  ),
  flushDiskType: optionalOneOf(
    ['ASYNC_FLUSH', 'SYNC_FLUSH'],
    'capacity: as the setting (default ASYNC_FLUSH)',
  ),
  loadPercent: optionalInteger(
    { min: 1, max: 100, unit: '%' },
    `capacity: share of CPU, disk speed and network that the peak may use (default ${DEFAULT_LOAD_PERCENT})`,
  ),
  dir: text('folder', 'capacity: a folder on the disk to measure (default: the current one)'),
  cores: optionalInteger(
    { min: 1, max: 4096 },
    'capacity: cores of a planned machine (default: of this one)',
  ),
  diskSize: optionalInteger(
    { min: 1024 ** 3, max: 1024 ** 5, unit: 'bytes' },
    'capacity: disk of a planned machine, such as 500GiB or 2TiB (default: that of --dir)',
  ),
  networkMbit: optionalInteger(
    { min: 1, max: 1_000_000, unit: 'Mbit/s' },
    'capacity: network of a planned machine (default: as this one states, else 1000)',
  ),
} as const

type Input = InputOf<typeof capacityOptions> &
  Pick<CapacityQuery, 'rate' | 'size' | 'seconds' | 'warmSeconds'>

/** @throws MqError invalidParameter */
export function capacityQueryOf(input: Input): CapacityQuery {
  const { cores, diskSize, networkMbit, rate, seconds, size, warmSeconds, peakRate = rate } = input
  if (peakRate < rate)
    throw new MqError(
      'invalidParameter',
      `--peak-rate must not be below --rate, which is the average (${rate}).`,
    )
  return {
    rate,
    peakRate,
    size,
    days: input.days ?? DEFAULT_RETENTION_DAYS,
    replicas: input.replicas ?? 1,
    groups: input.groups ?? 1,
    producers: producerCountOf(input),
    flushDiskType: input.flushDiskType ?? 'ASYNC_FLUSH',
    loadShare: (input.loadPercent ?? DEFAULT_LOAD_PERCENT) / 100,
    dir: input.dir ?? '.',
    seconds,
    warmSeconds,
    cores,
    diskBytes: diskSize,
    networkMbit,
  }
}

/** @throws MqError invalidParameter */
function producerCountOf({ producers, replicas = 1, size }: Input): number {
  const max = replicas > 2 ? Math.floor(RAFT_BYTES_MAX / size) : Number.POSITIVE_INFINITY
  if (producers !== undefined && producers > max)
    throw new MqError(
      'invalidParameter',
      `--producers must be at most ${max} with this --size: a Raft group refuses more sends at a time.`,
    )
  return producers ?? Math.min(DEFAULT_PRODUCERS, max)
}

function daysOption(about: string): Option<number | undefined> {
  const parse = (name: string, value: string): number => {
    const count = (durationMsOf(value) ?? durationMsOf(`${value}d`) ?? 0) / SECONDS_PER_DAY / 1000
    if (count > 0 && count <= DAYS_MAX) return count
    throw new MqError(
      'invalidParameter',
      `${name} must be a number of days up to ${DAYS_MAX}, such as 7 or 0.5, or a time such as 12h, got "${value.slice(0, 100)}"`,
    )
  }
  return { about, form: '<days>', isRequired: false, fallback: undefined, parse }
}
