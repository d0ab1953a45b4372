/** Producers that each wait for the confirmation of one message before they send the next. */
export interface Load {
  readonly name: string
  readonly replicas: 1 | 3
  readonly bodyBytes: number
  readonly producers: number
  /** Number of messages in a window. Counts limit the use of the disk. */
  readonly count: number
}

export const LOADS: readonly Load[] = [
  { name: '64k', replicas: 1, bodyBytes: 64 * 1024, producers: 16, count: 16_384 },
  { name: '1m', replicas: 1, bodyBytes: 1024 * 1024, producers: 4, count: 1024 },
  { name: 'group', replicas: 3, bodyBytes: 100, producers: 64, count: 100_000 },
]

/** @throws RangeError for an unknown name */
export function loadNamed(name: string): Load {
  const load = LOADS.find((each) => each.name === name)
  if (load) return load
  throw new RangeError(`--loads must be some of ${LOADS.map((each) => each.name).join(', ')}, got "${name}"`)
}
