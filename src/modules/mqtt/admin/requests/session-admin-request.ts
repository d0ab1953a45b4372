import type { AccessDenied, Caller } from '../../../../access/caller.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { requireLoaded, requireLocalVhost, requirePort } from '../../../amqp/admin/requests/admin-request.ts'
import type { AdminParts, Visibility } from '../../../contract/management.ts'
import { DeviceGate } from '../../model/devices/device-gate.ts'
import { deviceSettingsIn } from '../../model/devices/device-settings.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import { topicOfName } from '../../model/types/names.ts'
import { PERMIT_ALL } from '../../model/types/permit.ts'
import type { Sender } from '../../model/types/protocol-bridge.ts'

/** The handlers of MQTT admin requests, by request name. Each returns its response body. */
export type SessionOperations<Name extends string> = Readonly<
  Record<Name, (request: Request, adminRequest: SessionAdminRequest) => object | Promise<object>>
>

/** A dummy message for permission checks on the names of retained messages. */
const ANY_RETAINED = new QueueMessage()

/** The context of one admin request. Its sender has the rights of an MQTT client without a client id. */
export class SessionAdminRequest {
  readonly broker: Broker
  readonly caller: Caller
  readonly sender: Sender
  readonly isRestricted: boolean
  readonly #parts: AdminParts

  /** @throws MqError noPermission if the request would bypass MQTT's logins; busy while the sessions are loading */
  constructor(parts: AdminParts, request: Request) {
    const { broker, management, senders } = parts
    const { hostAccounts: accounts } = management
    const { caller, gate, isRestricted, refusal } = admissionOf(parts, request)
    if (refusal) throw caller.deny(refusal)
    requireLoaded(broker)
    requireLocalVhost(broker)
    const { user = '' } = caller
    this.broker = broker
    this.caller = caller
    this.isRestricted = isRestricted
    this.#parts = parts
    const source = senders.sourceOf(request)
    const own = gate.permitOf(caller.loginKey, '', source)
    // If only MQTT requires logins, do not bridge the message to topics or queues, which anyone could read.
    const staysInside = gate.isGuarded && accounts.hasOnlyGuest
    const permit = this.isRestricted
      ? own
      : { ...PERMIT_ALL, hasOpenTopics: own.hasOpenTopics, mayUseExchange: () => !staysInside }
    this.sender = { clientId: '', user, address: source.ip, permit }
  }

  mayRead(retainedName: string): boolean {
    const { permit } = this.sender
    const isRecord = this.broker.feature(mqttModel).sessions.reports.isRetainedRecord(retainedName)
    if (isRecord && permit.topicPermission(topicOfName(retainedName), 'Sub') !== 'allowed') return false
    return permit.mayReceive(retainedName, ANY_RETAINED)
  }

  deny(action: string): AccessDenied {
    return this.caller.deny(`user '${this.sender.user}' may not ${action}`)
  }

  requireMqttPort(): void {
    requirePort(this.#parts, 'mqtt', 1883)
  }
}

/** Shows sessions to those who may list them: with `Get` on the cluster, unless the commands for MQTT refuse them. */
export function sessionVisibility(parts: AdminParts, request: Request): Visibility {
  const { caller, refusal } = admissionOf(parts, request)
  const resource = { type: 'Cluster', name: parts.broker.settings.brokerClusterName } as const
  const mayList = !refusal && caller.mayDo({ resource, anyOf: ['Get'] }, true)
  return { sees: ({ kind }) => mayList && (kind === 'session' || kind === 'share') }
}

/** Decides whether a request's sender may use the commands for MQTT. If not, `refusal` has the reason. */
function admissionOf(
  { access, broker, management: { config, hostAccounts: accounts }, senders }: AdminParts,
  request: Request,
): { caller: Caller; gate: DeviceGate; isRestricted: boolean; refusal: string | undefined } {
  const gate = new DeviceGate({ access, accounts, broker, settings: deviceSettingsIn(config.properties()) })
  const caller = senders.callerOf(request)
  const { user = '' } = caller
  const isRestricted = access.authority !== undefined && !caller.principal?.isSuper
  let refusal: string | undefined
  if (gate.isGuarded && !config.mayChange(request.peer))
    refusal =
      'MQTT has users or rules, but this port has none: run the command on the machine of the broker, or set authenticationEnabled'
  else if (isRestricted && broker.feature(mqttModel).devices.passwords.get(user) !== undefined)
    refusal = `user '${user}' may not use the commands for MQTT: a device user has the same name`
  return { caller, gate, isRestricted, refusal }
}
