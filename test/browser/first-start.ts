// The dashboard of a broker without settings, and in read-only mode.
import assert from 'node:assert/strict'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import type { CheckParts, Checks } from './check.ts'
import { DESKTOP, type Visitor } from './visitor.ts'

export const firstStart: Checks = {
  'empty-broker': (parts) =>
    withServer(parts, [], async (visitor, server) => {
      await visitor.sees('No problems were found.')
      await visitor.screenshot('empty-overview')
      // AMQP and MQTT are off, so their pages are in the menu only while they are open
      const menu = visitor.page.getByRole('navigation')
      const ofProtocols = menu.getByRole('link', { name: /AMQP|MQTT/ })
      await visitor.visit('queues')
      await Promise.all([visitor.page.waitForResponse(/mqtt\/status/), visitor.page.reload()])
      await visitor.page.getByRole('heading', { level: 1, name: 'AMQP queues' }).waitFor()
      await visitor.settle()
      assert.deepEqual(await ofProtocols.allInnerTexts(), ['AMQP queues'])
      await menu.getByRole('group', { name: 'Store and route' }).getByRole('link', { name: 'Topics' }).click()
      await ofProtocols.waitFor({ state: 'detached' })
      await visitor.menu('Topics')
      await visitor.sees('No topics exist.')
      await visitor.menu('Messages')
      await visitor.click('Send a message')
      await visitor.fill({ Topic: 'demo', Body: 'hello' })
      await visitor.click('Send')
      await visitor.dialog.getByRole('link').click()
      await visitor.panel('Body').getByText('hello').waitFor()
      await visitor.sees('No client has traced this message.')
      await visitor.menu('Users and policies')
      await visitor.sees(/authenticationEnabled/)
      await visitor.screenshot('empty-users')

      await visitor.menu('Settings')
      await visitor.fill({ Filter: 'fileReservedTime' })
      await visitor
        .rows('Settings of the brokers', /^fileReservedTime/)
        .getByRole('button', { name: 'Edit' })
        .click()
      await visitor.fill({ Value: '96' })
      await visitor.click('Save')
      await visitor.click('Close')
      await visitor.rows('Settings of the brokers', /^fileReservedTime96/).waitFor()

      await server.stop('SIGTERM')
      await visitor.click('Refresh')
      await visitor.sees('The server does not respond. Check')
      await visitor.sees('this page is out of date')
    }),

  'read-only': (parts) =>
    withServer(parts, ['--dashboard-mode', 'readOnly'], async (visitor) => {
      await visitor.sees('Read-only')
      await visitor.menu('Topics')
      assert.ok(await visitor.page.getByRole('button', { name: 'Create topic' }).isDisabled())
    }),
}

/** Runs a check on a new broker of its own. */
export async function withServer(
  { another }: CheckParts,
  flags: readonly string[],
  use: (visitor: Visitor, server: ServerProcess) => Promise<void>,
): Promise<void> {
  const endings: (() => unknown)[] = []
  const end = { after: (run: () => unknown) => void endings.unshift(run) }
  const store = ['--store-path-root-dir', testFolder(end), '--grpc-server-mode', 'disabled']
  const server = new ServerProcess(end, ['start', ...FREE_PORTS, ...store, '--log-format', 'json', ...flags])
  try {
    const { dashboard } = await server.logged('ready', 'dashboard')
    const visitor = await another(DESKTOP, new URL(String(dashboard)).origin)
    await visitor.visit()
    await use(visitor, server)
  } finally {
    await server.stop('SIGTERM')
    for (const run of endings) await run()
  }
}
