import type { Browser, Page } from 'playwright-core'
import type { Scene } from '../../test/browser/scene.ts'
import { DESKTOP } from '../../test/browser/visitor.ts'

/** The pages that are measured: their routes, and the names of their tables. */
const PAGES = {
  Topics: { route: 'topics', table: 'Topics' },
  Groups: { route: 'groups', table: 'Groups' },
  Overview: { route: '', table: 'Largest backlogs' },
} as const

export type PageName = keyof typeof PAGES

const WAIT_MS = 30_000

/**
 * Runs in the page. `watch` sets `painted`: the times from the last key or click, or else from the navigation, until
 * the first row of a table differs, and until it also has its figures. Each ends when its frame is done.
 */
const WATCH = `
  let inputMs = 0
  for (const type of ['keydown', 'pointerdown'])
    addEventListener(type, ({ timeStamp }) => { inputMs = timeStamp }, true)
  const paintedWhen = (isSo) => new Promise((resolve, reject) => {
    setTimeout(() => reject(new Error('the first row has not changed')), ${WAIT_MS})
    const observer = new MutationObserver(() => {
      if (!isSo()) return
      observer.disconnect()
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - inputMs)))
    })
    observer.observe(document, { subtree: true, childList: true, characterData: true })
  })
  window.watch = (table) => {
    const cell = (index) => document.querySelector('table[aria-label="' + table + '"] tbody tr')?.cells[index].textContent
    const before = cell(0)
    const hasRows = () => ![undefined, before].includes(cell(0))
    window.painted = Promise.all([paintedWhen(hasRows), paintedWhen(() => hasRows() && cell(2) !== '-')])
  }`

type Painted = readonly [rowsMs: number, figuresMs: number]

/** Does something, and returns when its rows and their figures were painted. */
export type Act = () => Promise<Painted>

/** A browser window with an empty cache and a login. Its methods prepare an action, so that only that is measured. */
export class TimedPage {
  readonly #page: Page
  readonly #url: string

  /** The login does not start the worker of the server. */
  static async open(browser: Browser, { secret, user }: Scene, url: string): Promise<TimedPage> {
    const context = await browser.newContext(DESKTOP)
    const login = await context.request.post(`${url}/api/v1/session`, { data: { user, secret } })
    if (!login.ok()) throw new Error(`the login has failed: ${await login.text()}`)
    return new TimedPage(await context.newPage(), url)
  }

  private constructor(page: Page, url: string) {
    this.#page = page
    this.#url = url
  }

  /** Must be the first action. */
  async firstLoad(name: PageName): Promise<Act> {
    const { route, table } = PAGES[name]
    await this.#page.addInitScript(`${WATCH}\nif (location.hash === '#/${route}') watch('${table}')`)
    return () => this.#painted(this.#page.goto(`${this.#url}/#/${route}`, { waitUntil: 'commit' }))
  }

  /** Begins on a newly loaded page, which has no rows from before. */
  async menu(name: PageName): Promise<Act> {
    await this.#page.goto(`${this.#url}/#/brokers`)
    await this.#page.reload()
    await this.#page.locator('tbody tr').first().waitFor()
    return this.#click(`nav a:text-is("${name}"), nav a:has(:text-is("${name}"))`, name)
  }

  /** The last key of the text must change the first row of Topics. */
  async filter(text: string): Promise<Act> {
    await this.#page.locator('main input[type=search]').fill(text.slice(0, -1))
    await this.#watch('Topics')
    return () => this.#painted(this.#page.keyboard.press(text.slice(-1)))
  }

  /** The new order must change the first row of Topics. */
  async sort(column: string): Promise<Act> {
    await this.#page.locator('main input[type=search]').fill('')
    return this.#click(`th button:has-text("${column}")`, 'Topics')
  }

  close(): Promise<void> {
    return this.#page.context().close()
  }

  async #click(selector: string, name: PageName): Promise<Act> {
    await this.#page.locator(selector).first().hover()
    await this.#watch(name)
    const { mouse } = this.#page
    return () => this.#painted(mouse.down().then(() => mouse.up()))
  }

  /** Waits for a frame first, so that the work of the preparation is done. */
  async #watch(name: PageName): Promise<void> {
    await this.#page.evaluate('new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))')
    await this.#page.evaluate(`watch('${PAGES[name].table}')`)
  }

  async #painted(action: Promise<unknown>): Promise<Painted> {
    await action
    return this.#page.evaluate<Painted>('painted')
  }
}
