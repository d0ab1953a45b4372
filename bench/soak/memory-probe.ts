import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { poll } from '../peer/interruption.ts'
import { type MemorySample, SAMPLE_SIGNAL } from './memory-sample.ts'

export const SAMPLE_MS_MAX = 120_000

interface SampleOptions {
  /** See `ownSample`. */
  readonly snapshot?: string
  /** Throws if the server has ended. */
  readonly check?: () => void
}

/** Gets samples from probe.ts in a server that was started with `options`. */
export class MemoryProbe {
  readonly options: { readonly nodeArgs: readonly string[]; readonly environment: Record<string, string> }
  readonly #path: string

  /** @param path of its files, without their endings */
  constructor(path: string) {
    this.#path = path
    const probe = new URL('probe.js', import.meta.url).href
    this.options = { nodeArgs: ['--import', probe], environment: { SOAK_PROBE: path } }
  }

  async sample(pid: number | undefined, { check, snapshot = '' }: SampleOptions = {}): Promise<MemorySample> {
    const result = `${this.#path}.json`
    rmSync(result, { force: true })
    writeFileSync(`${this.#path}.request`, snapshot)
    if (pid !== undefined) process.kill(pid, SAMPLE_SIGNAL)
    const isThere = (): boolean => {
      check?.()
      return existsSync(result)
    }
    await poll(isThere, { what: result, withinMs: SAMPLE_MS_MAX, everyMs: 20 })
    return JSON.parse(readFileSync(result, 'utf8'))
  }
}
