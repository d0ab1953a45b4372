// `ternmq dashboard` for a cluster of RocketMQ with users, in Chromium. It is a part of cli.mjs.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { launchChromium } from '../../../dist/test/browser/chromium.js'
import { Visitor } from '../../../dist/test/browser/visitor.js'
import { ServerProcess } from '../../../dist/test/harness/server-process.js'
import { projectDir } from '../runner/places.mjs'
import { until } from './checks.mjs'
import { javaPeer } from './java-peer.mjs'

const TOPIC = 'page-orders'
const MESSAGE_COUNT = 20

/** One group without members, which has read 2 messages of each queue, and one with a Java consumer. */
const [STOPPED, LIVE] = ['page-billing', 'page-shipping']
const LAG = MESSAGE_COUNT - 4

/** The pages that the tasks do not open, by the name of the screenshot. */
const OTHER_PAGES = {
  'offset-changes': `group?name=${STOPPED}&tab=changes`,
  'group-settings': `group?name=${STOPPED}&tab=settings`,
  'dead-letters': 'dead-letters',
  letters: `group-letters?name=${LIVE}`,
  delays: 'pending',
  transactions: 'pending?tab=transactions',
  clients: 'clients',
  brokers: 'brokers',
  users: 'users',
  policies: 'users?tab=policies',
  audit: 'audit',
  settings: 'settings',
  'namesrv-settings': 'settings?tab=namesrvs',
}

/** The checks with the clients of cli.mjs. */
export function dashboardChecks(context) {
  return { dashboard: () => checks.dashboard(context) }
}

const checks = {
  async dashboard({ cli, namesrv, ...context }) {
    const ends = []
    const end = { after: (run) => ends.push(run) }
    try {
      const server = new ServerProcess(end, ['dashboard', '-n', namesrv, '--port', '0'])
      const browser = await launchChromium()
      end.after(() => browser.close())
      await addOrders({ ...context, cli }, end)
      const folder = join(projectDir, 'dist/screenshots/rocketmq')
      mkdirSync(folder, { recursive: true })
      const visitor = await Visitor.open(browser, await server.printed(/http:\S+(?=\n)/), folder)
      for (const task of [
        logIn,
        findBacklog,
        resetAndUndo,
        findMessages,
        findMember,
        watchLive,
        openOtherPages,
        hideSecrets,
        viewWithClusterRight,
      ])
        await task({ ...context, cli, visitor }).catch(async (error) => {
          await visitor.saveScreen('failed')
          throw error
        })
      visitor.checkFaults()
      assert.equal((await cli.value('broker', 'list')).length, 1)
    } finally {
      for (const run of ends.reverse()) await run()
    }
  },
}

async function addOrders({ cli, newTopic, producer }, end) {
  await newTopic(TOPIC)
  const consumer = javaPeer('driven', TOPIC, LIVE, 'normal')
  end.after(() => consumer.kill('SIGKILL'))
  for (let number = 0; number < MESSAGE_COUNT; number++) {
    const message = { topic: TOPIC, tag: 'paid', keys: `order-${number}`, body: `order ${number}` }
    await producer.send(message, { queueIndex: number })
  }
  const offsets = (group) => cli.value('offset', 'show', group, TOPIC)
  await cli.value('group', 'create', STOPPED)
  await until(async () => (await offsets(STOPPED)).every(({ maxOffset }) => maxOffset === MESSAGE_COUNT / 2))
  for (const queue of ['0', '1'])
    await cli.value('offset', 'reset', STOPPED, TOPIC, '--queue', queue, '--offset', '2')
}

async function logIn({ credentials: { accessKey, secretKey }, visitor }) {
  await visitor.visit()
  await visitor.page.locator('[autocomplete=username]').fill(accessKey)
  await visitor.page.locator('[autocomplete=current-password]').fill('wrong')
  await visitor.page.keyboard.press('Enter')
  await visitor.sees('The user or the secret is wrong')
  await visitor.logIn({ user: accessKey, secret: secretKey })
}

async function findBacklog({ visitor }) {
  await visitor.rows('Largest backlogs', new RegExp(`${STOPPED}No members${LAG}`)).waitFor()
  await visitor.panel('Problems').getByRole('listitem').filter({ hasText: STOPPED }).waitFor()
  await visitor.screenshot('overview')
  await visitor.menu('Topics')
  await visitor.fill({ Filter: TOPIC })
  await visitor.rows('All topics', STOPPED).waitFor()
  await visitor.screenshot('topics')
  await visitor.click(TOPIC)
  await visitor.rows('Queues').nth(1).waitFor()
  await visitor.screenshot('topic')
}

async function findMember({ cli, visitor }) {
  await until(async () => (await cli.run('group', 'members', LIVE)).values[0]?.[0]?.queues === 2)
  await visitor.menu('Groups')
  await visitor.fill({ Filter: 'page-' })
  await visitor.rows('All groups', LIVE).waitFor()
  await visitor.screenshot('groups')
  await visitor.click(LIVE)
  await visitor
    .rows('Queues', new RegExp(`${TOPIC}.*@`))
    .nth(1)
    .waitFor()
  await visitor.screenshot('group')
  await visitor.click('Members')
  await visitor.rows('Members', new RegExp(`${TOPIC}: \\*.*Java`)).waitFor()
  await visitor.screenshot('members')
}

async function resetAndUndo({ cli, visitor }) {
  const committed = async () =>
    (await cli.value('offset', 'show', STOPPED, TOPIC)).map((row) => row.committed)
  await visitor.visit(`group?name=${STOPPED}`)
  await visitor.sees('No consumer of this group is connected')
  await visitor.click('Reset offsets')
  await visitor.fill({ 'Move to': 'latest' })
  await visitor.click('Preview')
  await visitor.sees(`Messages to skip: ${LAG}.`)
  assert.deepEqual(await committed(), [2, 2])
  await visitor.click('Reset')
  await visitor.sees('The offsets were reset.')
  assert.deepEqual(await committed(), [MESSAGE_COUNT / 2, MESSAGE_COUNT / 2])
  await visitor.click('Undo')
  await visitor.sees('The previous offsets are restored.')
  assert.deepEqual(await committed(), [2, 2])
  await visitor.screenshot('reset-and-undo')
  await visitor.click('Close')
}

async function findMessages({ cli, visitor }) {
  const rows = await cli.value('message', 'browse', TOPIC)
  const { id, offset, offsetId, queue } = rows.find(({ body }) => body === `order ${MESSAGE_COUNT - 1}`)
  const searches = [
    ['time', '', MESSAGE_COUNT],
    ['offset', `broker=broker-a&queue=${queue}&offset=${offset - 2}`, 3],
    ['id', `id=${id}`, 1],
    ['id', `id=${offsetId}`, 1],
    ['key', `key=order-${MESSAGE_COUNT - 1}`, 1],
  ]
  for (const [way, query, count] of searches) {
    await open(visitor, `messages?topic=${TOPIC}&tab=${way}&${query}`)
    await visitor.rows('Results', `order-${MESSAGE_COUNT - 1}`).waitFor()
    assert.equal(await visitor.rows('Results').count(), count, query)
    await visitor.screenshot(`messages-by-${way}`)
  }
  await visitor.rows('Results').getByRole('link').click()
  await visitor.sees(offsetId)
  await visitor.rows('Was it consumed?', new RegExp(`${STOPPED}.*No members`)).waitFor()
  await visitor.screenshot('message')
}

async function watchLive({ producer, visitor }) {
  await open(visitor, `messages?topic=${TOPIC}&tab=live`)
  await visitor.click('Start')
  // the tail begins at the end that it finds
  await until(async () => {
    await producer.send({ topic: TOPIC, body: 'order new' })
    return (await visitor.rows('Newest messages', 'order new').count()) > 0
  })
  await visitor.screenshot('live')
}

/** No page shows an error for a feature that RocketMQ lacks. */
async function openOtherPages({ visitor }) {
  const alerts = []
  for (const [name, route] of Object.entries(OTHER_PAGES)) {
    await open(visitor, route)
    await visitor.screenshot(name)
    for (const text of await visitor.page.getByRole('alert').allInnerTexts()) alerts.push(`${name}: ${text}`)
  }
  assert.deepEqual(alerts, [])
}

async function hideSecrets({ credentials, visitor }) {
  await open(visitor, 'settings')
  await visitor.fill({ Filter: 'Authentication' })
  await visitor.rows('Settings of the brokers', /initAuthenticationUser.*\(hidden\)/).waitFor()
  assert.ok(!(await visitor.page.locator('main').textContent()).includes(credentials.secretKey))
}

async function viewWithClusterRight({ cli, visitor }) {
  const viewer = { user: 'page-viewer', secret: 'page-viewer-secret' }
  await cli.value('acl', 'create-user', viewer.user, '--password', viewer.secret)
  await cli.value('acl', 'grant', `User:${viewer.user}`, 'Cluster:*', 'Get,List')
  await visitor.visit()
  await visitor.logOut()
  await visitor.logIn(viewer)
  await visitor.rows('Largest backlogs', new RegExp(`${STOPPED}-\\d+`)).waitFor()
  await visitor.sees('only to users with Get on that group')
  await visitor.sees('the dead letters of some groups are unknown')
  await visitor.screenshot('viewer')
  await visitor.logOut()
  await cli.value('acl', 'delete-user', viewer.user, '--yes')
}

/** Opens an empty page first, so that nothing of the previous one is found. */
async function open(visitor, route) {
  await visitor.visit('no-such-page')
  await visitor.page.getByRole('heading', { name: 'Unknown page' }).waitFor()
  await visitor.visit(route)
  await visitor.page.locator('main .panel').first().waitFor()
}
