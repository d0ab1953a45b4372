// Opens each page and each dialog, in both languages, colour schemes and sizes.
import assert from 'node:assert/strict'
import type { CheckParts, Checks } from './check.ts'
import { DESKTOP, PHONE, type Visitor } from './visitor.ts'

/** By the name of the screenshot: the route, and whether its dialogs are opened too. */
const pages: Readonly<Record<string, readonly [route: string, hasDialogs?: true]>> = {
  overview: ['', true],
  topics: ['topics', true],
  topic: ['topic?name=orders', true],
  messages: ['messages?topic=odd-text'],
  'messages-by-offset': ['messages?topic=orders&tab=offset&broker=broker-a&queue=0&offset=5'],
  live: ['messages?tab=live'],
  message: ['message?topic=orders&broker=broker-a&queue=0&offset=0'],
  groups: ['groups', true],
  group: ['group?name=analytics', true],
  members: ['group?name=mailer&tab=members'],
  'offset-changes': ['group?name=archiver&tab=changes'],
  'group-settings': ['group?name=shipping&tab=settings'],
  'dead-letters': ['dead-letters'],
  letters: ['group-letters?name=ledger'],
  delays: ['pending'],
  transactions: ['pending?tab=transactions'],
  clients: ['clients'],
  brokers: ['brokers'],
  cluster: ['cluster'],
  users: ['users', true],
  policies: ['users?tab=policies'],
  'device-rules': ['users?tab=devices'],
  'permission-test': ['users?tab=test'],
  audit: ['audit'],
  settings: ['settings'],
  'namesrv-settings': ['settings?tab=namesrvs'],
  'dashboard-settings': ['settings?tab=dashboard'],
}

/** Texts such as `UNSPECIFIED` or `NODE_JS 5.3`. Names, settings and the properties of messages are data, and stay. */
const RAW_CONSTANTS = `[...document.querySelectorAll('main *, [role=dialog] *')]
  .filter((element) => !element.closest('a, code, pre, .facts, [data-kind=code], [data-kind=long]'))
  .flatMap((element) => [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE))
  .map((node) => node.data.trim())
  .filter((text) => /^([A-Z]{4,}|[A-Z]+(_[A-Z0-9]+)+)( V?[0-9].*)?$/.test(text))
  .filter((text) => !/^(AMQP|MQTT|STOMP|HTTP|JSON|NDJSON)\\b/.test(text))`

export const allPages: Checks = {
  'pages-desktop-light-english': (parts) => walk(parts, 'desktop', DESKTOP),
  'pages-phone-dark-chinese': (parts) =>
    walk(parts, 'phone', { ...PHONE, colorScheme: 'dark', locale: 'zh-CN' }),
}

async function walk({ another, scene }: CheckParts, prefix: string, options: typeof DESKTOP): Promise<void> {
  const visitor = await another(options)
  const problems: string[] = []
  const examine = async (name: string): Promise<void> => {
    await visitor.screenshot(`${prefix}-${name}`).catch((error) => problems.push(error.message))
    const alerts = await visitor.page.getByRole('alert').allInnerTexts()
    // that one is about the group, not about the page
    if (name !== 'members') problems.push(...alerts.map((text) => `${name} shows: ${text}`))
    const constants = await visitor.page.evaluate<string[]>(RAW_CONSTANTS)
    problems.push(...[...new Set(constants)].map((text) => `${name} shows the constant ${text}`))
    problems.push(...(await visitor.accessibilityProblems()).map((text) => `${name}: ${text}`))
  }
  await visitor.visit()
  await examine('login')
  await visitor.logIn(scene)
  assert.equal(await visitor.page.getAttribute('html', 'lang'), options.locale === 'zh-CN' ? 'zh-CN' : 'en')
  assert.equal(
    await visitor.page.getAttribute('html', 'data-mantine-color-scheme'),
    options.colorScheme ?? 'light',
  )
  for (const [name, [route, hasDialogs]] of Object.entries(pages)) {
    await visitor.visit('no-such-page')
    await visitor.page.getByRole('heading', { name: /Unknown page|页面不存在/ }).waitFor()
    await visitor.visit(route)
    await visitor.page.locator('main .panel').first().waitFor()
    await examine(name)
    if (hasDialogs) await walkDialogs(visitor, (index) => examine(`${name}-dialog-${index}`))
  }
  assert.deepEqual(problems, [])
}

/** Opens one dialog for each label of a button. */
async function walkDialogs(visitor: Visitor, examine: (index: number) => Promise<void>): Promise<void> {
  const buttons = visitor.page.locator('main button[aria-haspopup=dialog]:not([aria-label])')
  for (const [index, label] of [...new Set(await buttons.allInnerTexts())].entries()) {
    await buttons.filter({ hasText: label }).first().click()
    await visitor.dialog.waitFor()
    await examine(index + 1)
    await visitor.dialog.locator('.mantine-Modal-close').click()
    await visitor.dialog.waitFor({ state: 'hidden' })
  }
}
