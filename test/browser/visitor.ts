import assert from 'node:assert/strict'
import { join } from 'node:path'
import axe from 'axe-core'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'

/** Time for anything that a test waits for. A busy machine needs much of it. */
const WAIT_MS = 30_000

const SCREENSHOT_HEIGHT_MAX = 2000

export const DESKTOP: BrowserContextOptions = { viewport: { width: 1280, height: 800 }, locale: 'en-US' }
export const PHONE: BrowserContextOptions = {
  viewport: { width: 375, height: 740 },
  locale: 'en-US',
  hasTouch: true,
}

/** Elements that reach beyond the window, or whose text is hidden. Only the hex view may scroll sideways. */
const CUT_OFF = `[...document.querySelectorAll('main *, [role=dialog] *, header *')].filter((element) => {
  const { width, right } = element.getBoundingClientRect()
  if (width <= 1 || element.closest('pre, svg, select, input, textarea, .uplot, [inert]')) return false
  const isClipped = element.scrollWidth > element.clientWidth + 1 && getComputedStyle(element).overflowX !== 'visible'
  return right > innerWidth + 1 || isClipped
}).slice(0, 3).map((element) => element.tagName + ' ' + element.className + ': ' + element.textContent.slice(0, 60))`

/** One person with a browser. Finds elements as screen readers do: by role and name. */
export class Visitor {
  readonly page: Page
  readonly #url: string
  readonly #folder: string
  /** Errors of scripts, violations of the content security policy, and requests to other servers. */
  readonly #faults: string[] = []

  /** @param folder for screenshots */
  static async open(browser: Browser, url: string, folder: string, options = DESKTOP): Promise<Visitor> {
    const context = await browser.newContext({ reducedMotion: 'reduce', ...options })
    context.setDefaultTimeout(WAIT_MS)
    return new Visitor(await context.newPage(), url, folder)
  }

  private constructor(page: Page, url: string, folder: string) {
    this.page = page
    this.#url = url
    this.#folder = folder
    page.on('pageerror', (error) => this.#faults.push(String(error)))
    page.on('dialog', (dialog) => {
      this.#faults.push(`a script has opened: ${dialog.message()}`)
      void dialog.dismiss()
    })
    page.on('console', (line) => {
      // the page shows refusals of the API itself
      if (line.type() === 'error' && !line.text().startsWith('Failed to load resource'))
        this.#faults.push(line.text())
    })
    page.on('request', (request) => {
      if (
        !request
          .url()
          .replace(/^blob:/, '')
          .startsWith(url)
      )
        this.#faults.push(`request to ${request.url()}`)
    })
  }

  /** @param route such as `group?name=billing` */
  async visit(route = ''): Promise<void> {
    await this.page.goto(`${this.#url}/#/${route}`)
  }

  async logIn({ user, secret }: { user: string; secret: string }): Promise<void> {
    await this.visit()
    await this.page.locator('[autocomplete=username]').fill(user)
    await this.page.locator('[autocomplete=current-password]').fill(secret)
    await this.page.keyboard.press('Enter')
    await this.page.getByRole('banner').waitFor()
  }

  /** Waits for the page to load again, because that would cancel another navigation. */
  async logOut(): Promise<void> {
    await Promise.all([
      this.page.waitForEvent('load'),
      this.click('Log out', this.page.getByRole('navigation')),
    ])
    await this.page.getByRole('button', { name: 'Log in' }).waitFor()
  }

  async menu(name: string): Promise<void> {
    await this.page.getByRole('navigation').getByRole('link', { name, exact: true }).click()
    await this.page.getByRole('heading', { level: 1, name, exact: true }).waitFor()
  }

  get dialog(): Locator {
    return this.page.getByRole('dialog')
  }

  panel(name: string): Locator {
    return this.page.getByRole('region', { name, exact: true })
  }

  /** The rows of a panel that contain a text. */
  rows(panel: string, hasText: string | RegExp = ''): Locator {
    return this.panel(panel).locator('tbody tr').filter({ hasText })
  }

  /** Clicks a button, link or tab: in the dialog if one is open. */
  async click(name: string, within?: Locator): Promise<void> {
    const place = within ?? (await this.#place())
    const named = { name, exact: true }
    await place
      .getByRole('button', named)
      .or(place.getByRole('link', named))
      .or(place.getByRole('tab', named))
      .click()
  }

  /** Types into fields, or chooses from their lists. */
  async fill(values: Record<string, string>): Promise<void> {
    const place = await this.#place()
    for (const [label, value] of Object.entries(values)) {
      const field = place
        .getByLabel(new RegExp(`^${label}( \\*)?$`))
        .and(place.locator('input, select, textarea'))
      if (await field.evaluate((element) => element.tagName === 'SELECT')) await field.selectOption(value)
      else await field.fill(value)
      await field.blur()
    }
  }

  /** Makes a change in its dialog. */
  async change(button: string, fields: Record<string, string>, action: string = button): Promise<void> {
    await this.click(button)
    await this.fill(fields)
    await this.click(action)
    await this.click('Close')
  }

  /** Saves a screenshot, and fails for a problem of layout or accessibility. */
  async examine(name: string): Promise<void> {
    await this.screenshot(name)
    assert.deepEqual(await this.accessibilityProblems(), [])
  }

  async sees(text: string | RegExp): Promise<void> {
    await this.page.getByText(text).first().waitFor()
  }

  /** Waits until each panel has its data or its error. */
  async settle(): Promise<void> {
    await this.page.locator('h1').waitFor()
    await this.page.locator('.mantine-Loader-root').first().waitFor({ state: 'detached' })
  }

  /** Saves a screenshot, and fails if something on it is cut off. */
  async screenshot(name: string): Promise<void> {
    await this.settle()
    await this.page.mouse.move(0, 0)
    await this.saveScreen(name)
    assert.deepEqual(await this.page.evaluate(CUT_OFF), [], `cut off in ${name}`)
  }

  async saveScreen(name: string): Promise<void> {
    const size = this.page.viewportSize()
    assert.ok(size)
    // a higher window, as the menu of a full-page screenshot would end early
    const height = await this.page.evaluate<number>(
      `scrollTo(0, 0), document.querySelector('[role=dialog]') ? 0 : document.body.scrollHeight`,
    )
    if (height > size.height)
      await this.page.setViewportSize({ ...size, height: Math.min(height, SCREENSHOT_HEIGHT_MAX) })
    await this.page.screenshot({ path: join(this.#folder, `${name}.png`) })
    if (height > size.height) await this.page.setViewportSize(size)
  }

  /** Serious and critical problems that axe finds. */
  async accessibilityProblems(): Promise<string[]> {
    if (await this.page.evaluate('!window.axe')) await this.page.evaluate(axe.source)
    const run = `axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations)`
    const violations = await this.page.evaluate<axe.Result[]>(run)
    return violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => `${id}: ${nodes[0]?.html.slice(0, 200)} ${nodes[0]?.failureSummary}`)
  }

  /** Fails for each fault since the last call. */
  checkFaults(): void {
    assert.deepEqual(this.#faults.splice(0), [])
  }

  async close(): Promise<void> {
    await this.page.context().close()
  }

  async #place(): Promise<Locator> {
    return (await this.dialog.isVisible()) ? this.dialog : this.page.getByRole('main')
  }
}
