import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import { freePorts } from '../harness/free-ports.ts'
import type { TestEnd } from '../harness/test-end.ts'
import { eventually, PROJECT_DIR } from './check.ts'
import type { SceneBroker } from './scene.ts'

export const RULES_DIR = join(PROJECT_DIR, 'deploy/prometheus')

export interface Series {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [time: number, value: string]
}

/** A Prometheus with the example configuration of the package. Only targets and intervals differ. */
export class Prometheus {
  readonly #url: string

  static async start(ending: TestEnd, dir: string, brokers: readonly SceneBroker[]): Promise<Prometheus> {
    const config = parse(readFileSync(join(RULES_DIR, 'prometheus.yml'), 'utf8'))
    // the interval is also the time limit of a scrape
    config.global = { scrape_interval: '2s', evaluation_interval: '2s' }
    config.rule_files = config.rule_files.map((file: string) => join(RULES_DIR, file))
    for (const job of config.scrape_configs)
      job.static_configs[0].targets = brokers.map(({ target }) => target)
    const file = join(dir, 'prometheus.yml')
    writeFileSync(file, stringify(config))
    const address = `127.0.0.1:${(await freePorts()).http}`
    const args = [
      `--config.file=${file}`,
      `--storage.tsdb.path=${dir}/tsdb`,
      `--web.listen-address=${address}`,
    ]
    const child = spawn('prometheus', [...args, '--log.level=error'], { stdio: ['ignore', 2, 2] })
    ending.after(() => child.kill('SIGKILL') && once(child, 'close'))
    const prometheus = new Prometheus(`http://${address}`)
    await eventually(() => prometheus.query('1'))
    return prometheus
  }

  private constructor(url: string) {
    this.#url = url
  }

  async api<Data>(path: string, query: Record<string, string> = {}): Promise<Data> {
    const response = await fetch(`${this.#url}/api/v1/${path}?${new URLSearchParams(query)}`)
    const text = await response.text()
    assert.ok(response.ok, `${JSON.stringify(query)}: ${text}`)
    return JSON.parse(text).data
  }

  async query(query: string): Promise<Series[]> {
    return (await this.api<{ result: Series[] }>('query', { query })).result
  }

  /**
   * Waits until each query has had one series, with this value.
   * @param prepare runs before each try
   */
  async expect(expected: Readonly<Record<string, number>>, prepare?: () => Promise<void>): Promise<void> {
    for (const [query, value] of Object.entries(expected)) {
      await eventually(async () => {
        await prepare?.()
        const values = (await this.query(query)).map((series) => Number(series.value[1]))
        assert.deepEqual(values, [value], `${query} is [${values}], not ${value}`)
      })
    }
  }
}
