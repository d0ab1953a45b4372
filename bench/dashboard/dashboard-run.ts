import { readdirSync, readFileSync } from 'node:fs'
import type { Browser } from 'playwright-core'
import { type Scene, startScene } from '../../test/browser/scene.ts'
import { cpuS, machineBusyS, memoryMiB, processTree } from '../measure/process-stats.ts'
import { logProgress } from '../measure/report.ts'
import { pause } from '../peer/interruption.ts'
import type { Action, DashboardResult, Load, Timing } from './dashboard-result.ts'
import { type Act, type PageName, TimedPage } from './timed-page.ts'

/** The metric of the loop's delay reaches back up to 70 s, and the worker ends after 60 s without calls. */
const WINDOW_MS = 70_000
const QUICK_WINDOW_MS = 5000

/** Chromium works for a while after it has opened a window. */
const NEW_WINDOW_MS = 2500

/** With its last key, each has another first row. */
const FILTERS = ['se', 'seller-1', 'rev', 'seller-0999', 'stock 19']
const SORTS = ['Messages', 'Topic', 'Topic', 'Last message', 'Groups and their lag']

/** One run, on a new cluster. */
export async function measureRun(browser: Browser, isQuick: boolean): Promise<DashboardResult> {
  const scene = await startScene({ size: 'large' })
  try {
    return await new Run(browser, scene).measure(isQuick)
  } finally {
    await scene.stop()
  }
}

class Run {
  readonly #browser: Browser
  readonly #scene: Scene
  readonly #servers = childrenWith('program/main.js')
  /** The one that serves the page. It also has the NameServer. */
  readonly #broker = childrenWith('program/main.js\0start')
  readonly #timings: Timing[] = []

  constructor(browser: Browser, scene: Scene) {
    if (this.#broker.length !== 1) throw new Error('the process of the first broker was not found')
    this.#browser = browser
    this.#scene = scene
  }

  async measure(isQuick: boolean): Promise<DashboardResult> {
    const { otherUrl, url } = this.#scene
    const memoryBeforeMiB = memoryMiB(this.#broker, 'VmRSS')
    // the first scrape starts the measurement of the loop
    await fetch(`${url}/metrics`, { method: 'HEAD' })

    await this.#warmUpBrowser()
    // each first load needs a server whose worker does not run
    await (await this.#firstLoad('Groups', otherUrl)).close()
    const page = await this.#firstLoad('Topics', url)
    for (const name of ['Overview', 'Groups', 'Topics'] as const)
      await this.#time(`${name}: click in the menu`, await page.menu(name))
    for (const text of FILTERS) await this.#time('Topics: key in the filter', await page.filter(text))
    for (const column of SORTS) await this.#time('Topics: sort', await page.sort(column))

    const open = await this.#load(isQuick ? QUICK_WINDOW_MS : WINDOW_MS)
    await page.close()
    const closed = isQuick ? undefined : await this.#loadUntilWorkerHasEnded()
    if (closed) await (await this.#firstLoad('Overview', url)).close()
    return { record: 'dashboard', timings: this.#timings, memoryBeforeMiB, open, closed }
  }

  /** A new browser first starts its services and reads its fonts. */
  async #warmUpBrowser(): Promise<void> {
    const page = await this.#browser.newPage()
    await page.goto(`${this.#scene.url}/healthz`)
    await page.screenshot()
    await page.close()
  }

  async #firstLoad(name: PageName, url: string): Promise<TimedPage> {
    const page = await TimedPage.open(this.#browser, this.#scene, url)
    await pause(NEW_WINDOW_MS)
    await this.#time(`${name}: first load`, await page.firstLoad(name))
    return page
  }

  async #time(action: Action, act: Act): Promise<void> {
    const others = (): number[] =>
      processTree(process.pid).filter((pid) => pid !== process.pid && !this.#servers.includes(pid))
    const [browserS, serversS] = [cpuS(others()), cpuS(this.#servers)]
    const [ms, figuresMs] = await act()
    const serversCpuMs = (cpuS(this.#servers) - serversS) * 1000
    this.#timings.push({
      action,
      ms,
      figuresMs,
      serversCpuMs,
      browserCpuMs: (cpuS(others()) - browserS) * 1000,
    })
    logProgress(`${action}: ${ms.toFixed(0)} ms`)
  }

  async #loadUntilWorkerHasEnded(): Promise<Load> {
    const threadCount = (): number => readdirSync(`/proc/${this.#broker[0]}/task`).length
    const withWorker = threadCount()
    const load = await this.#load(WINDOW_MS)
    if (threadCount() >= withWorker) throw new Error('the worker of the dashboard has not ended')
    return load
  }

  async #load(windowMs: number): Promise<Load> {
    const loop = this.#broker.map((pid) => `${pid}/task/${pid}`)
    const all = processTree(process.pid)
    const read = () => ({ allS: cpuS(this.#broker), loopS: cpuS(loop), othersS: machineBusyS() - cpuS(all) })
    const before = read()
    await pause(windowMs)
    const after = read()
    return {
      cpuSPerMinute: ((after.allS - before.allS) * 60_000) / windowMs,
      loopCpuSPerMinute: ((after.loopS - before.loopS) * 60_000) / windowMs,
      othersCpuS: Math.max(after.othersS - before.othersS, 0),
      memoryMiB: memoryMiB(this.#broker, 'VmRSS'),
      lagMaxMs: await this.#lagMaxMs(),
    }
  }

  /** Reads only the start of the page, so that this scrape hardly shows in the next one. */
  async #lagMaxMs(): Promise<number> {
    let text = ''
    for await (const part of (await fetch(`${this.#scene.url}/metrics`)).body ?? []) {
      text += Buffer.from(part).toString()
      const [, seconds] = /^ternmq_event_loop_lag_seconds\{.*quantile="1".*\} (\S+)\n/m.exec(text) ?? []
      if (seconds !== undefined) return Number(seconds) * 1000
    }
    throw new Error('/metrics has no delay of the event loop')
  }
}

/** The descendants of this process that have a text in their command line. */
function childrenWith(text: string): number[] {
  return processTree(process.pid).filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(text))
}
