import { type AlertList, decodeAlertList } from '../../protocol/body/alerts.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { listOfAll, mergeListsOfServers } from '../cluster/ask-all.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { flag, integer } from '../option.ts'
import { countText, timeCells } from '../output/rows.ts'
import { withShortTimeouts } from '../reports/short-timeouts.ts'
import { JsonOnly, type Row, table, type Verb, verb } from '../verb.ts'
import { brokersOf } from './history-verbs.ts'
import { brokerOptions } from './selection.ts'

const requirementHint = 'Only TernMQ brokers have alerts.'

const alertsVerb = verb('broker', 'alerts', {
  about: 'show the open alerts of brokers, the oldest first',
  empty: 'No alert is open.',
  needs: requirementHint,
  options: {
    max: integer(1000, { min: 1, max: 10_000 }, 'maximum number of alerts per broker'),
    past: flag('also those that have ended in the last 7 days'),
    ...brokerOptions,
  },
  api: { changes: false, rows: 'Alert' },
  async run(given, { max, past, ...chosen }) {
    const context = withShortTimeouts(given)
    const { failure, items } = await listOfAll(context, await brokersOf(context, chosen), async (server) => {
      const list = await alertsAt(context.cluster, server.address, max, past)
      const name = `${server.brokerName} at ${server.address}`
      if (list.failure !== undefined) context.warn(`the last delivery of ${name} has failed: ${list.failure}`)
      if (list.count > max) context.warn(`${name} has ${list.count} open alerts. Use --max`)
      return list.alerts.map((alert) => ({ ...alert, ...server, hasWebhook: list.hasWebhook }))
    })
    // Deduplicate the alerts, because replicas report copies of their leader's alerts, and learn later that they end.
    const byKey = new Map(
      items
        .sort((one, other) => (other.endedMs ?? 0) - (one.endedMs ?? 0))
        .map((item) => [`${item.brokerName} ${item.kind} ${item.sinceMs} ${item.subject}`, item]),
    )
    const rows = [...byKey.values()]
      .sort((one, other) => one.sinceMs - other.sinceMs)
      .map(
        (item): Row => ({
          ...timeCells('since', item.sinceMs, context.clock),
          ...(past && timeCells('ended', item.endedMs ?? 0, context.clock)),
          severity: item.severity,
          kind: item.kind,
          broker: item.brokerName,
          subject: item.subject,
          isSent: item.hasWebhook && item.endedMs === undefined ? item.isSent : undefined,
          finding: item.finding,
          command: new JsonOnly(item.command),
          value: new JsonOnly(item.value),
          limit: new JsonOnly(item.limit),
          unit: new JsonOnly(item.unit),
          brokerAddress: new JsonOnly(item.address),
        }),
      )
    return { ...table(rows), spare: ['finding', 'isSent', 'broker'], failure }
  },
})

const testAlertVerb = verb('broker', 'test-alert', {
  about: 'let brokers send a test alert to their webhook',
  needs: requirementHint,
  options: brokerOptions,
  async run(context, chosen) {
    const { cluster } = context
    const brokers = await brokersOf(withShortTimeouts(context), chosen)
    const found = await mergeListsOfServers(context, brokers, async ({ address }) => [
      await sendTestAlert(cluster, address),
    ])
    const rows = found.map(({ item: problem, server: { address, brokerName } }) => ({
      ...{ broker: brokerName, address, isDelivered: problem === undefined, problem },
    }))
    const missing = brokers.length - rows.filter(({ isDelivered }) => isDelivered).length
    const failure =
      missing > 0 ? `${countText(missing, 'broker')} could not deliver the test alert.` : undefined
    return { ...table(rows), failure }
  },
})

export const alertVerbs: readonly Verb[] = [alertsVerb, testAlertVerb]

async function alertsAt(
  cluster: Cluster,
  address: string,
  max: number,
  withEnded = false,
): Promise<AlertList> {
  return decodeAlertList(
    (await cluster.broker(address, RequestCode.TERN_GET_ALERTS, { max, withEnded })).body,
  )
}

/** Makes a broker send a test alert. Returns why it was not delivered, or undefined on success. */
async function sendTestAlert(cluster: Cluster, address: string): Promise<string | undefined> {
  if (!(await alertsAt(cluster, address, 0)).hasWebhook)
    return 'it has no webhook: set alertWebhookUrl in its file or environment, and restart it'
  return (await cluster.broker(address, RequestCode.TERN_TEST_ALERT)).extFields.failure
}
