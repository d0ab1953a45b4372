import { asLocalChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Peer } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Alerting } from '../../../../broker/tables/alerts/alerting.ts'
import { type Alert, destinationOfAlert, encodeAlertList } from '../../../../protocol/body/alerts.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { Visibility } from '../../../contract/management.ts'

/** Maximum number of alerts per response, so that they fit into one frame. */
const LISTED_MAX = 10_000

export const alertRequests = {
  TERN_GET_ALERTS: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_TEST_ALERT: asLocalChange(onCluster('Update'), { atMember: 'own' }),
} satisfies RequestDeclarations

/** Handles TERN_GET_ALERTS and TERN_TEST_ALERT (docs/protocol/requests.md#administration). */
export function alertHandlers(
  broker: Broker,
  mayChange: (peer: Peer) => boolean,
  visibilityOf: (request: Request) => Required<Visibility>,
): HandlersByCode {
  const alerting = (): Alerting => {
    if (broker.monitors.alerting) return broker.monitors.alerting
    throw new MqError('invalidParameter', 'this broker runs inside of a test, and has no alerts')
  }
  return {
    [RequestCode.TERN_GET_ALERTS]: async (request) => {
      const countMax = Math.min(Math.max(request.optionalInteger('max', LISTED_MAX), 0), LISTED_MAX)
      const list = await alerting().list(countMax)
      const ended = (request.boolean('withEnded') && (await broker.monitors.trends?.endedAlerts())) || []
      const room = countMax - list.alerts.length
      const visibility = visibilityOf(request)
      const isSeen = (alert: Alert): boolean => {
        const destination = destinationOfAlert(alert)
        return !destination || visibility.seesFormer(destination)
      }
      const open = list.alerts.filter(isSeen)
      const alerts = [...ended.slice(Math.max(ended.length - room, 0)).filter(isSeen), ...open]
      return {
        body: encodeAlertList({ ...list, alerts, count: list.count - list.alerts.length + open.length }),
      }
    },
    [RequestCode.TERN_TEST_ALERT]: async ({ peer }) => {
      if (!mayChange(peer))
        throw new MqError(
          'noPermission',
          'without authentication, only clients on the machine of the broker may send a test alert',
        )
      const failure = await alerting().test()
      return failure === undefined ? {} : { extFields: { failure } }
    },
  }
}
