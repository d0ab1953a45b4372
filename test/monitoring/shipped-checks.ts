import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { runBoard } from './boards.ts'
import { type Checks, eventually, outputOf, PROJECT_DIR } from './check.ts'
import { type Prometheus, RULES_DIR } from './prometheus.ts'
import type { Scene } from './scene.ts'

const BOARDS_DIR = join(PROJECT_DIR, 'deploy/grafana')
const BOARDS = readdirSync(BOARDS_DIR).filter((name) => name.endsWith('.json'))

/** These depend on the machine. If it is busy, the Raft group elects, and a pull can then be out of range. */
const OF_MACHINE = 'TernMQDiskNearlyFull|TernMQOverloaded|TernMQRaftFrequentElections|TernMQMessagesMissed'

interface Rule {
  readonly alert: string
  readonly expr: string
}

interface RuleTest {
  readonly alert_rule_test: readonly { readonly alertname: string; readonly exp_alerts: readonly unknown[] }[]
}

function readYaml<Content>(name: string): Content {
  return parse(readFileSync(join(RULES_DIR, name), 'utf8'))
}

function readRules(): Rule[] {
  return readYaml<{ groups: { rules: Rule[] }[] }>('rules.yml').groups.flatMap(({ rules }) => rules)
}

/** The files of deploy/grafana and deploy/prometheus by themselves. */
export function fileChecks(dir: string): Checks {
  const promtool = async (command: string, file: string): Promise<void> => {
    await outputOf('promtool', [...command.split(' '), join(RULES_DIR, file)])
  }
  return {
    'promtool check config': () => promtool('check config', 'prometheus.yml'),
    'promtool check rules': () => promtool('check rules', 'rules.yml'),
    'promtool test rules': () => promtool('test rules', 'rules.test.yml'),
    'rules: each alert has a firing and a quiet test': async () => {
      const cases = readYaml<{ tests: RuleTest[] }>('rules.test.yml').tests.flatMap(
        (test) => test.alert_rule_test,
      )
      const rules = readRules()
      for (const { alert } of rules) {
        const kinds = cases
          .filter(({ alertname }) => alertname === alert)
          .map((each) => each.exp_alerts.length > 0)
        assert.equal(new Set(kinds).size, 2, alert)
      }
      return `${rules.length} alerts`
    },
    "boards: their JSON has the types of Grafana's schema": async () => {
      const file = join(dir, 'boards.mts')
      const model = JSON.stringify(join(PROJECT_DIR, 'dist/test/monitoring/boards.js'))
      const boards = BOARDS.map((name) => readFileSync(join(BOARDS_DIR, name), 'utf8'))
      writeFileSync(file, `export const boards: import(${model}).GrafanaBoard[] = [${boards}]`)
      const options = ['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext']
      await outputOf(process.execPath, ['node_modules/typescript/bin/tsc', ...options, file])
    },
  }
}

/** The same files with the metrics of the scene. */
export function shippedChecks(prometheus: Prometheus, { brokers }: Scene): Checks {
  const ofBoard = (name: string): [string, Checks[string]] => [
    `boards: ${name}`,
    async () => `all ${await runBoard(prometheus, join(BOARDS_DIR, name))} queries have series`,
  ]
  return {
    ...Object.fromEntries(BOARDS.map(ofBoard)),
    'rules: each of their metrics is on the page': async () => {
      const page = await (await fetch(`http://${brokers[0]?.target}/metrics`)).text()
      const names = new Set(readRules().flatMap(({ expr }) => expr.match(/\b(rocketmq|ternmq)_\w+/g) ?? []))
      assert.deepEqual(
        [...names].filter((name) => !page.includes(`# TYPE ${name} `)),
        [],
      )
      return `${names.size} metrics`
    },
    'rules: only the problems of the scene begin alerts': () =>
      eventually(async () => {
        const { groups } = await prometheus.api<{ groups: { rules: { health: string }[] }[] }>('rules')
        assert.deepEqual(
          [...new Set(groups.flatMap(({ rules }) => rules.map(({ health }) => health)))],
          ['ok'],
        )
        const alerts = await prometheus.query(`ALERTS{alertname!~"${OF_MACHINE}"}`)
        assert.deepEqual(alerts.map(({ metric }) => `${metric.alertname} ${metric.consumer_group}`).sort(), [
          'TernMQBacklog archive',
          'TernMQGroupWithoutConsumers archive',
          'TernMQGroupWithoutConsumers reports',
        ])
      }),
  }
}
