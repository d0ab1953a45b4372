// What docs/tools/dashboard.md promises beyond the ten tasks.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { eventually } from '../harness/eventually.ts'
import type { Checks } from './check.ts'
import { DESKTOP, type Visitor } from './visitor.ts'

export const promises: Checks = {
  async 'text-stays-text'({ visitor }) {
    await visitor.visit('messages?topic=odd-text')
    await visitor.rows('Results', '<img src=x').first().waitFor()
    const links = await visitor.rows('Results').getByRole('link').all()
    for (const href of await Promise.all(links.map((link) => link.getAttribute('href')))) {
      await visitor.visit('groups')
      await visitor.visit(href?.slice('#/'.length))
      await visitor.panel('Properties').waitFor()
      await assertNoMarkup(visitor)
    }
    for (const route of [
      'messages?topic=odd-text',
      'clients',
      'group?name=odd-readers&tab=members',
      'topic?name=<img src=x>',
    ]) {
      await visitor.visit(route)
      await visitor.sees(/<img|<script/)
      await assertNoMarkup(visitor)
    }
  },

  async 'body-views'({ visitor }) {
    const body = visitor.panel('Body').locator('pre')
    await visitor.visit('topic?name=odd-text')
    await visitor.click('Send a message')
    await visitor.fill({ Body: '{"id":9007199254740993,"list":[],"text":"a,\\"{b"}', Keys: 'sent-by-page' })
    await visitor.click('Send')
    await visitor.dialog.getByRole('link').click()
    assert.equal(
      String(await body.textContent()),
      '{\n  "id": 9007199254740993,\n  "list": [],\n  "text": "a,\\"{b"\n}',
    )
    await visitor.panel('Body').getByText('Hex', { exact: true }).click()
    assert.match(
      String(await body.textContent()),
      /^0000 {2}7b22 6964 223a 3930 3037 3139 3932 3534 {2}\{"id":9007199254\n0010/,
    )
    await visitor.screenshot('hex')
  },

  async 'filters-and-export'({ visitor, scene }) {
    const producer = scene.client.producer()
    for (const total of [5, 50, 500])
      await producer.send({
        topic: 'odd-text',
        tag: 'sum',
        body: `=SUM(${total})`,
        properties: { total: String(total) },
      })
    await visitor.visit('messages')
    await visitor.fill({ Topic: 'odd-text', Tags: 'sum', 'SQL filter on properties': 'total > 10' })
    await visitor.click('Search')
    await visitor.rows('Results', '=SUM(50)').waitFor()
    assert.equal(await visitor.rows('Results').count(), 2)
    const csv = await download(visitor, 'Export as CSV')
    assert.ok(csv.includes('SUM(500)') && !csv.includes('SUM(5)'))
    assert.doesNotMatch(csv, /(^|,)"?=SUM/m)
    const lines = (await download(visitor, 'Export as NDJSON')).trim().split('\n')
    assert.deepEqual(lines.map((line) => JSON.parse(line).body).sort(), ['=SUM(50)', '=SUM(500)'])
    await visitor.fill({ 'SQL filter on properties': 'total >' })
    await visitor.click('Search')
    await visitor.panel('Results').getByRole('alert').waitFor()
  },

  async 'export-by-key'({ visitor, scene }) {
    const producer = scene.client.producer()
    const queue = (await scene.client.admin.queues('odd-text'))[0] ?? assert.fail()
    for (const [key, count] of [
      ['few', 3],
      ['many', 70],
    ] as const) {
      const message = { topic: 'odd-text', keys: key, body: 'm' }
      await Promise.all(Array.from({ length: count }, () => producer.send(message, { queue })))
      await visitor.visit(`messages?topic=odd-text&tab=key&key=${key}`)
      await visitor.rows('Results', key).nth(2).waitFor()
      if (count > 64) await visitor.sees('so there may be more')
      assert.equal((await download(visitor, 'Export as NDJSON')).trim().split('\n').length, count)
    }
  },

  async 'address-without-name'({ visitor }) {
    await visitor.visit('group?group=billing')
    await visitor.rows('All groups', 'billing').waitFor()
  },

  async 'live-tail'({ visitor }) {
    await visitor.visit('messages?topic=orders&tab=live')
    await visitor.fill({ Tags: 'created' })
    await visitor.click('Start')
    await visitor.rows('Newest messages').nth(5).waitFor()
    await visitor.click('Stop')
    await visitor.sees('Stopped')
    const tags = await visitor.rows('Newest messages').locator('[data-title=Tag]').allInnerTexts()
    assert.deepEqual([...new Set(tags)], ['created'])
    await visitor.screenshot('live-tail')
  },

  async 'time-zone'({ another, scene }) {
    const { storedMs } = await scene.ternmq<{ storedMs: number }>(
      'message',
      'at',
      'orders',
      'broker-a',
      '0',
      '0',
    )
    const inKathmandu = new Date(storedMs + 345 * 60_000).toISOString().replace('T', ' ').slice(0, -1)
    const visitor = await another({ ...DESKTOP, timezoneId: 'Asia/Kathmandu' })
    await visitor.logIn(scene)
    await visitor.visit('message?topic=orders&broker=broker-a&queue=0&offset=0')
    await visitor.sees(inKathmandu)
    // typed times are local too: as UTC this one would be hours ahead, and so match all messages
    const earlier = new Date(storedMs + 335 * 60_000).toISOString().slice(0, 16)
    await visitor.visit('messages?topic=orders')
    await visitor.rows('Results').first().waitFor()
    await visitor.fill({ Until: earlier })
    await visitor.click('Search')
    await visitor.sees('No messages match.')
  },

  async 'keyboard-only'({ visitor, scene }) {
    const { keyboard } = visitor.page
    await scene.ternmq('topic', 'create', 'by-keyboard')
    await keyboard.press('Control+k')
    await visitor.dialog.locator('input:focus').waitFor()
    await keyboard.type('by-keyboard')
    await visitor.dialog.getByRole('link', { name: 'by-keyboard' }).waitFor()
    await keyboard.press('Enter')
    await visitor.page.locator('h1:focus', { hasText: 'by-keyboard' }).waitFor()
    await visitor.page.getByRole('button', { name: 'Edit' }).waitFor()
    for (let presses = 0; presses < 5; presses++) await keyboard.press('Tab')
    await keyboard.press('Enter')
    await visitor.dialog.locator('input:focus').waitFor()
    await keyboard.type('by-keyboar')
    assert.ok(await visitor.dialog.getByRole('button', { name: 'Delete' }).isDisabled())
    await keyboard.type('d\n')
    await visitor.dialog.locator('button:focus', { hasText: 'Close' }).waitFor()
    await keyboard.press('Enter')
    await visitor.page.getByRole('heading', { level: 1, name: 'Topics' }).waitFor()
    await eventually(() => assert.rejects(scene.ternmq('topic', 'route', 'by-keyboard')))
  },

  async 'focus-stays-in-dialogs'({ visitor }) {
    const { keyboard } = visitor.page
    await keyboard.press('Control+k')
    await visitor.dialog.locator('input:focus').waitFor()
    // the group comes before its retry topic
    await keyboard.type('shipping')
    await visitor.dialog.getByRole('link', { name: '%RETRY%shipping' }).waitFor()
    await visitor.dialog.getByRole('link', { name: 'shipping Group' }).waitFor()
    await keyboard.press('Enter')
    await visitor.page.getByRole('button', { name: 'Reset offsets' }).press('Enter')
    await visitor.fill({ 'Move to': 'latest' })
    await visitor.dialog.getByRole('button', { name: 'Preview' }).press('Enter')
    await visitor.dialog.locator('button:focus', { hasText: 'Reset' }).waitFor()
    await keyboard.press('Escape')
    await visitor.page.locator('button:focus', { hasText: 'Reset offsets' }).waitFor()
  },

  async 'back-and-addresses'({ visitor }) {
    await visitor.visit('messages?topic=orders&tags=paid')
    await visitor.click('Next page')
    await visitor.sees('Page 2.')
    await visitor.rows('Results').first().getByRole('link').click()
    await visitor.panel('Details').waitFor()
    await visitor.page.goBack()
    await visitor.sees('Page 2.')
    await visitor.visit('messages?topic=orders&tags=created&from=1000000000000')
    await visitor.sees('Page 1.')
    assert.equal(await visitor.page.getByLabel('Tags').inputValue(), 'created')
    assert.match(await visitor.page.getByLabel('From').inputValue(), /^2001-09-0/)
    await visitor.visit('topic?name=no-such-topic')
    // The panels can show the error too, until the page knows that the topic is missing and drops them.
    await visitor.page.getByRole('alert').first().waitFor()
    await visitor.page.getByRole('button', { name: 'Delete' }).waitFor({ state: 'detached' })
    assert.match(String(await visitor.page.getByRole('alert').textContent()), /no-such-topic/)
  },

  async 'no-change-by-create'({ visitor }) {
    for (const [route, button, Name] of [
      ['groups', 'Create group', 'billing'],
      ['topics', 'Create topic', 'orders'],
    ] as const) {
      await visitor.visit(route)
      await visitor.click(button)
      await visitor.fill({ Name })
      await visitor.sees('Open it to change its settings.')
      assert.ok(await visitor.dialog.getByRole('button', { name: 'Create' }).isDisabled())
      await visitor.click('Cancel')
    }
  },

  async 'long-names'({ visitor, scene }) {
    const [topic, group] = ['T'.repeat(120), 'G'.repeat(120)]
    await scene.ternmq('topic', 'create', topic, '--queues', '1')
    await scene.ternmq('group', 'create', group)
    await eventually(() => scene.ternmq('message', 'send', topic, 'x'))
    await scene.ternmq('offset', 'reset', group, topic, '--to', 'earliest')
    for (const [name, route] of Object.entries({
      topics: 'topics',
      overview: '',
      groups: 'groups',
      group: `group?name=${group}`,
    })) {
      await visitor.visit(route)
      await visitor.page
        .locator('td', { hasText: name === 'group' ? topic : group })
        .first()
        .waitFor()
      await visitor.screenshot(`long-names-${name}`)
    }
    await scene.ternmq('group', 'delete', group, '--yes')
    await scene.ternmq('topic', 'delete', topic, '--yes')
  },

  async 'rights-of-the-user'({ another, scene }) {
    await scene.catchUpSlave()
    await scene.ternmq('acl', 'create-user', 'reader', '--password', 'secret of reader')
    await scene.ternmq(
      'acl',
      'grant',
      'User:reader',
      'Topic:clicks,Group:analytics,Group:TOOLS_CONSUMER',
      'Get,Sub',
    )
    const visitor = await another()
    await visitor.visit()
    await visitor.fill({ User: 'reader', 'Secret key': 'wrong' })
    await visitor.click('Log in')
    await visitor.page.getByRole('alert').waitFor()
    await visitor.logIn({ user: 'reader', secret: 'secret of reader' })
    await visitor.sees(/only your topics and groups/)
    await visitor.screenshot('without-rights')
    for (const [menu, name] of Object.entries({ Topics: 'clicks', Groups: 'analytics' })) {
      assert.equal(await visitor.page.getByText(/no permission/).count(), 0)
      await visitor.menu(menu)
      await visitor.rows(`All ${menu.toLowerCase()}`, name).waitFor()
      assert.equal(await visitor.rows(`All ${menu.toLowerCase()}`).count(), 1)
    }
    await visitor.visit('messages?topic=clicks')
    await visitor.rows('Results').first().waitFor()
    await visitor.visit('messages?topic=payments')
    await visitor
      .panel('Results')
      .getByText(/no permission/)
      .waitFor()
    await visitor.visit('topic?name=clicks')
    await visitor.click('Delete')
    await visitor.fill({ 'Type clicks to confirm': 'clicks' })
    await visitor.click('Delete')
    await visitor.dialog.getByText(/no permission/).waitFor()
    await visitor.click('Cancel')
    await visitor.logOut()
  },

  async 'user-who-only-reads'({ another, scene }) {
    await scene.catchUpSlave()
    await scene.ternmq('acl', 'create-user', 'support', '--password', 'secret of support')
    await scene.ternmq('acl', 'grant', 'User:support', 'Cluster:*', 'Get,List')
    const visitor = await another()
    await visitor.logIn({ user: 'support', secret: 'secret of support' })
    for (const name of ['Overview', 'Topics', 'Groups', 'Dead letters', 'Clients', 'Brokers']) {
      await visitor.menu(name)
      await visitor.page.locator('tbody tr').first().waitFor()
      await visitor.settle()
      assert.deepEqual(await visitor.page.getByText(/You have no permission/).allInnerTexts(), [], name)
    }
  },

  async 'user-who-differs'({ visitor, scene }) {
    await scene.catchUpSlave()
    await scene.ternmq('acl', 'create-user', 'leaver', '--password', 'secret of leaver')
    await scene.ternmq('acl', 'update-user', 'leaver', '--status', 'disable', '--broker', 'broker-a')
    await visitor.page.reload()
    await visitor.click('Show the users', visitor.panel('Problems'))
    await visitor.click('Edit', visitor.rows('Users', /leaver.*Disabled/))
    await visitor.sees('Save without a change')
    await visitor.screenshot('user-who-differs')
    await visitor.click('Save')
    await visitor.click('Close')
    const rows = await scene.ternmq<{ status: string }[]>('acl', 'users', '--username', 'leaver')
    assert.deepEqual(
      rows.map(({ status }) => status),
      ['disable', 'disable'],
    )

    const grant = ['acl', 'grant', 'User:leaver', 'Topic:orders', 'Sub', '--broker']
    await scene.ternmq(...grant, 'broker-a')
    await scene.ternmq(...grant, 'broker-b', '--decision', 'Deny')
    await visitor.visit('users?tab=policies')
    await visitor.page.reload()
    await visitor.click('Remove', visitor.rows('Policies', /User:leaver.*Allowed/))
    await visitor.sees('Topic:orders: Denied Sub · broker-b')
    await visitor.screenshot('remove-policies')
    await visitor.fill({ 'Type User:leaver to confirm': 'User:leaver' })
    await visitor.click('Remove')
    await visitor.page.locator('tr', { hasText: 'User:leaver' }).first().waitFor({ state: 'detached' })
    await visitor.click('Close')
    await visitor.page.locator('h1:focus').waitFor()
  },

  async 'other-broker'({ another, scene }) {
    const visitor = await another(DESKTOP, scene.otherUrl)
    await visitor.logIn(scene)
    await visitor.menu('Brokers')
    await visitor.rows('All brokers').nth(2).waitFor()
    await visitor.visit('topic?name=orders')
    await visitor.rows('Queues', 'broker-a').nth(3).waitFor()
  },

  async 'language-and-colours'({ another, scene }) {
    const visitor = await another()
    await visitor.logIn(scene)
    await visitor.click('Use dark colours', visitor.page.getByRole('banner'))
    await visitor.click('中文', visitor.page.getByRole('banner'))
    await visitor.panel('堆积排行').getByText('无成员').first().waitFor()
    await visitor.page.reload()
    await visitor.panel('问题').getByText('消费组 billing 没有在线成员').waitFor()
    assert.equal(await visitor.page.getAttribute('html', 'data-mantine-color-scheme'), 'dark')
    await visitor.screenshot('overview-dark-chinese')
    assert.deepEqual(await visitor.accessibilityProblems(), [])
  },
}

async function assertNoMarkup({ page }: Visitor): Promise<void> {
  assert.equal(await page.locator('main :is(img, script, iframe)').count(), 0)
  assert.equal(await page.evaluate('window.wasRun'), undefined)
}

async function download(visitor: Visitor, link: string): Promise<string> {
  const [file] = await Promise.all([visitor.page.waitForEvent('download'), visitor.click(link)])
  return readFileSync(await file.path(), 'utf8')
}
