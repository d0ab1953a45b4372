// "Since when?": the charts, forecasts and past alerts.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import { PHONE } from './visitor.ts'

const QUICK_ALERTS = [
  '--alert-after-ms',
  '0',
  '--alert-check-interval-ms',
  '200',
  '--alert-backlog-messages',
  '100',
]

export const historyTasks: Checks = {
  'since-when': (parts) =>
    withServer(parts, ['--amqp-listen-port', '0', ...QUICK_ALERTS], async (visitor, server) => {
      const { amqpAddresses } = await server.logged('ready', 'dashboard')
      const connection = await connect(`amqp://${amqpAddresses}`)
      try {
        const channel = await connection.createConfirmChannel()
        await channel.assertQueue('invoices')
        for (let order = 0; order < 500; order++) channel.sendToQueue('invoices', Buffer.alloc(100))
        await channel.waitForConfirms()
        await visitor.visit('queue?name=invoices')
        const history = visitor.panel('History')
        await history.getByRole('img', { name: 'Messages: at most 500' }).waitFor()
        await history
          .getByText(/Alert .*invoices/)
          .first()
          .waitFor()
        await channel.prefetch(1)
        const slowAck = setInterval(() => channel.ackAll(), 500)
        try {
          await channel.consume('invoices', () => undefined)
          await history.getByText(/the backlog is gone in/).waitFor({ timeout: 60_000 })
        } finally {
          clearInterval(slowAck)
        }
        await visitor.examine('history-queue')

        await history.getByLabel('Range of the charts').focus()
        await visitor.page.keyboard.press('End')
        assert.equal(await history.getByLabel('Range of the charts').inputValue(), '7d')
        await history.getByRole('img', { name: 'Messages: at most 500' }).waitFor()

        await visitor.menu('Brokers')
        await visitor.rows('Alerts', 'invoices').filter({ hasText: 'Still open' }).first().waitFor()
        await visitor.examine('history-brokers')
        const phone = await parts.another(
          { ...PHONE, colorScheme: 'dark', locale: 'zh-CN' },
          new URL(visitor.page.url()).origin,
        )
        await phone.visit('queue?name=invoices')
        await phone.panel('历史').getByRole('img').first().waitFor()
        await phone.examine('history-phone')
        await phone.page.goto('about:blank')
      } finally {
        await connection.close()
      }
    }),

  'history-off': (parts) =>
    withServer(parts, ['--history-bytes-max', '0'], async (visitor) => {
      await visitor.panel('Since this page was opened').getByRole('img').waitFor()
      assert.equal(await visitor.panel('History').count(), 0)
    }),

  async 'history-of-cluster'({ visitor }) {
    for (const route of ['', 'topic?name=orders', 'group?name=billing']) {
      await visitor.visit(route)
      await visitor
        .panel('History')
        .getByRole('img', { name: /^In per second: at most [1-9]/ })
        .waitFor()
      await visitor.screenshot(`history-${route.split('?')[0] || 'overview'}`)
    }
  },
}
