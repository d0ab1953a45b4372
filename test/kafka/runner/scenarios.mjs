// Suites whose checks run in the runner's process, and start Kafka's programs.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually, FinalError } from '../../connectors/runner/eventually.mjs'
import { Child, runToEnd } from '../../interop/runner/processes.mjs'
import { java } from './build.mjs'
import { withCluster } from './cluster.mjs'

const TOOL_MS_MAX = 180_000

/**
 * @param checks functions by name, which get a `Scenario` and run one after the other
 * @param short names of those that run with `--short`
 * @param settings further lines of TernMQ's broker.conf
 */
export function scenarioSuite({ checks, short, settings, hasUsers, ...suite }) {
  const run = ({ name: suiteName, dir, kind, layout, checks: wanted, isShort, report }) =>
    withCluster({ kind, layout, dir, settings, hasUsers }, async (cluster) => {
      const { Topics } = await import('../node/topics.mjs')
      const isChosen = (name) =>
        wanted.length > 0 ? wanted.includes(name) : !isShort || short.includes(name)
      for (const name of Object.keys(checks).filter(isChosen)) {
        const scenario = new Scenario(name, join(dir, name), cluster, Topics)
        await mkdir(scenario.dir)
        await report.check(`${suiteName} ${name}`, () => checks[name](scenario))
        await scenario.close()
      }
    })
  return { needs: ['java4', 'node'], names: () => Object.keys(checks), run, ...suite }
}

/** The folder, the programs and the client of one check. */
class Scenario {
  #children = []
  #clients = []
  #Topics

  constructor(name, dir, cluster, Topics) {
    this.#Topics = Topics
    Object.assign(this, { name, dir, cluster, topics: this.topicsAt(cluster.plain) })
  }

  /** @param sasl kafkajs's option */
  topicsAt(address, sasl) {
    this.#clients.push(new this.#Topics(address, sasl))
    return this.#clients.at(-1)
  }

  /** Runs a Java class to its end. @returns the lines that it prints, without empty ones */
  async run(main, args, input = []) {
    const output = await runToEnd({ ...this.#program(main, args), input, limitMs: TOOL_MS_MAX })
    return output.split('\n').filter((line) => line.trim() !== '')
  }

  /** Starts a Java class. Its `until` repeats an attempt while it runs. */
  start(main, args) {
    const child = new Child(this.#program(main, args))
    this.#children.push(child)
    const until = (attempt) =>
      eventually(async () => {
        if (child.hasEnded)
          throw new FinalError(`${main} ended with ${await child.ended}\n${await child.tail()}`)
        return attempt()
      })
    return { until, stop: (signal) => child.stop(signal) }
  }

  async close() {
    await Promise.all(this.#children.map((child) => child.stop('SIGKILL')))
    await Promise.all(this.#clients.map((client) => client.close()))
  }

  #program(main, args) {
    const name = main.split('.').at(-1)
    return {
      ...java({ main, args: args.map(String), dir: this.dir }),
      name,
      logFile: join(this.dir, `${name}.log`),
    }
  }
}
