// `npm run test:browser`: the dashboard in Chromium, on real brokers.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Browser } from 'playwright-core'
import { print, type Report, runSuite } from '../harness/report.ts'
import { allPages } from './all-pages.ts'
import { amqpTasks } from './amqp-tasks.ts'
import type { CheckParts, Checks } from './check.ts'
import { launchChromium } from './chromium.ts'
import { clusterTasks } from './cluster-tasks.ts'
import { deadLetterTasks } from './dead-letter-tasks.ts'
import { firstStart } from './first-start.ts'
import { historyTasks } from './history-tasks.ts'
import { incidentTasks } from './incident-tasks.ts'
import { kafkaTasks } from './kafka-tasks.ts'
import { mqttTasks } from './mqtt-tasks.ts'
import { onCallTasks } from './on-call-tasks.ts'
import { pictures } from './pictures.ts'
import { promises } from './promises.ts'
import { type Scene, type SceneOptions, startScene } from './scene.ts'
import { schemaTasks } from './schema-tasks.ts'
import { tasks } from './tasks.ts'
import { DESKTOP, Visitor } from './visitor.ts'

const checksBySize: Readonly<Record<SceneOptions['size'], Checks>> = {
  small: {
    ...tasks,
    ...promises,
    ...firstStart,
    ...incidentTasks,
    ...kafkaTasks,
    ...amqpTasks,
    ...deadLetterTasks,
    ...schemaTasks,
    ...mqttTasks,
    ...onCallTasks,
    ...historyTasks,
    ...clusterTasks,
    ...allPages,
    ...pictures,
  },
  large: tasks,
}
const names = Object.keys(checksBySize.small)

const HELP = `npm run test:browser -- [options]
  --only NAMES   checks, joined by commas: ${names.join(', ')}
  --size SIZE    small, or large: with 10,000 topics. Default: both
  --out FOLDER   for the screenshots. Default: dist/screenshots
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    size: { type: 'string' },
    out: { type: 'string', default: 'dist/screenshots' },
    help: { type: 'boolean' },
  },
})
const chosen = values.only?.split(',') ?? names.filter((name) => !Object.hasOwn(pictures, name))
const sizes = (['small', 'large'] as const).filter((size) => (values.size ?? size) === size)
const unknown = sizes.length === 0 ? values.size : chosen.find((name) => !names.includes(name))

if (values.help) process.stdout.write(HELP)
else if (unknown !== undefined) {
  process.stderr.write(`${unknown} is not known.\n${HELP}`)
  process.exitCode = 2
} else await runSuite('browser', runScenes)

async function runScenes(report: Report): Promise<void> {
  const browser = await launchChromium()
  try {
    for (const size of sizes) await runScene(report, browser, size)
  } finally {
    await browser.close()
  }
  print(`Screenshots are in ${values.out}.`)
}

async function runScene(report: Report, browser: Browser, size: SceneOptions['size']): Promise<void> {
  const checks = Object.entries(checksBySize[size]).filter(([name]) => chosen.includes(name))
  if (checks.length === 0) return
  const folder = join(values.out, size)
  mkdirSync(folder, { recursive: true })
  const scene = await startScene({ size })
  try {
    const visitor = await Visitor.open(browser, scene.url, folder)
    await visitor.logIn(scene)
    for (const [name, check] of checks)
      await report.check(`${size} ${name}`, () => runCheck(name, check, { browser, folder, scene, visitor }))
    await visitor.close()
  } finally {
    await scene.stop()
  }
}

async function runCheck(
  name: string,
  check: Checks[string],
  { browser, folder, scene, visitor }: { browser: Browser; folder: string; scene: Scene; visitor: Visitor },
): Promise<void> {
  const others: Visitor[] = []
  const another: CheckParts['another'] = async (options = DESKTOP, url = scene.url) => {
    const other = await Visitor.open(browser, url, folder, options)
    others.push(other)
    // the first window would go on asking the brokers
    await visitor.page.goto('about:blank')
    return other
  }
  try {
    await visitor.visit()
    await visitor.page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor()
    await check({ scene, visitor, another })
    for (const each of [visitor, ...others]) each.checkFaults()
  } catch (error) {
    await (others.at(-1) ?? visitor).saveScreen(`failed-${name}`)
    await visitor.page.goto('about:blank')
    throw error
  } finally {
    for (const other of others) await other.close()
  }
}
