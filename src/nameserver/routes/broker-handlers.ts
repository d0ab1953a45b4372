import { asQuery, asTraffic, type Declarations } from '../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../auth/requests/rights.ts'
import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { encodeBrokerMemberGroup, encodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { encodeKvTable } from '../../protocol/body/kv-table.ts'
import { decodeRegisterBrokerBody, type RegistrationForm } from '../../protocol/body/register-broker-body.ts'
import { DOWN_GROUPS_FIELD, groupStateOf, ISOLATED_FIELD } from '../../protocol/frame/group-state.ts'
import type { HandlerFamily, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { decodeDataVersion, encodeDataVersion, isSameVersion } from '../../protocol/model/data-version.ts'
import { holderText, type NameHolder } from '../../protocol/model/group-lineage.ts'
import type { TopicConfigTable } from '../../protocol/model/topic-config.ts'
import type { BrokerMember } from './broker-table.ts'
import { directAddressOf } from './direct-address.ts'
import type { DirectRoutes } from './direct-routes.ts'
import { admitToGroup } from './group-admission.ts'
import type { RegisteredBroker, RegisterOutcome } from './registered-broker.ts'
import type { BrokerAddress, RouteTable } from './route-table.ts'
import {
  decodeInSlices,
  isLargeRegistration,
  registerInSlices,
  TOPICS_AT_ONCE,
} from './sliced-registration.ts'

/** Parts that the brokers' requests use. */
export interface BrokerPort {
  readonly routes: RouteTable
  readonly direct: DirectRoutes
  readonly clock: Clock
  /**
   * Order configuration of all topics; undefined if responses to registrations do not include it.
   */
  orderTopicConfs(): ReadonlyMap<string, string> | undefined
  /** Returns the Raft group that has a brokerName. */
  holderOf(brokerName: string): NameHolder | undefined
  readonly log: Logger
  /** For refusals that anybody can cause without limit. Default: `log`. */
  readonly refusalLog?: Logger
  readonly sendToPeer: SendToPeer
}

/**
 * Sends a request to a broker over the connection on which it registered. Any response counts.
 * @throws MqError connectionLost, or timeout if there is no response
 */
export type SendToPeer = (
  peerId: number,
  question: { readonly code: number; readonly extFields: Readonly<Record<string, string>> },
  timeoutMs: number,
) => Promise<unknown>

/**
 * Time after which a broker without a response is considered dead when another one requests its
 * name. Brokers wait 3 s for the response to a registration.
 */
const SILENT_MS_MAX = 2000

export const registrationRequests = {
  REGISTER_BROKER: asTraffic(onCluster('Update'), { atSlave: 'own', hasLargeBody: true }),
  UNREGISTER_BROKER: asTraffic(onCluster('Update'), { atSlave: 'own' }),
  BROKER_HEARTBEAT: asQuery(onCluster('Update')),
  QUERY_DATA_VERSION: asQuery(onCluster('Update')),
  // tools need the addresses of brokers before any other request
  GET_BROKER_CLUSTER_INFO: asQuery(anyUser, { audit: 'lookups' }),
  GET_BROKER_MEMBER_GROUP: asQuery(onCluster('Get'), { atMember: 'own' }),
} satisfies Declarations

/** Handlers for registrations, heartbeats and the end of brokers. */
export function brokerHandlers(port: BrokerPort): HandlerFamily {
  const { direct, routes, log } = port
  /** The last registration of each connection that is in progress. Later ones must not overtake it. */
  const running = new Map<number, Promise<Response>>()
  return {
    [RequestCode.REGISTER_BROKER]: (request) => {
      const { body, peer } = request
      const form = formOf(request)
      const before = running.get(peer.id)
      if (!before && !isLargeRegistration(body, form))
        return handleRequest(request, decodeRegisterBrokerBody(body, form).topics, port)
      const handle = async (): Promise<Response> => {
        const topics = await decodeInSlices(body, form, port.clock)
        if ('isClosed' in peer && peer.isClosed) throw new MqError('connectionLost', 'the broker is gone')
        return handleRequest(request, topics, port)
      }
      const response: Promise<Response> = (before?.then(handle, handle) ?? handle()).finally(() => {
        if (running.get(peer.id) === response) running.delete(peer.id)
      })
      running.set(peer.id, response)
      return response
    },
    [RequestCode.UNREGISTER_BROKER]: (request) => {
      const address = brokerAddressOf(request)
      routes.unregister([address])
      log.info(address, 'broker unregistered')
      return {}
    },
    [RequestCode.BROKER_HEARTBEAT]: (request) => {
      routes.heartbeat(brokerAddressOf(request), port.clock.monoMs(), groupStateOf(request))
      return {}
    },
    [RequestCode.QUERY_DATA_VERSION]: (request) => {
      const address = brokerAddressOf(request)
      const received = decodeDataVersion(request.body)
      const ours = routes.dataVersionOf(address)
      routes.heartbeat(address, port.clock.monoMs())
      const isChanged = ours === undefined || !isSameVersion(ours, received)
      return { extFields: { changed: String(isChanged) }, ...(ours && { body: encodeDataVersion(ours) }) }
    },
    [RequestCode.GET_BROKER_CLUSTER_INFO]: (request) => {
      const info = routes.clusterInfo()
      const shown = [...info.brokerAddrTable].map(
        ([name, broker]) => [name, direct.shown(request, broker)] as const,
      )
      const body = encodeClusterInfo({ ...info, brokerAddrTable: new Map(shown) })
      const down = routes.kept.downWithoutCatalogue()
      const extFields = {
        ...(routes.kept.isIsolated(port.clock.monoMs()) && { [ISOLATED_FIELD]: 'true' }),
        ...(down.length > 0 && { [DOWN_GROUPS_FIELD]: down.join(' ') }),
      }
      return direct.withListing(request, info.brokerAddrTable.keys(), { body, extFields })
    },
    [RequestCode.GET_BROKER_MEMBER_GROUP]: (request) => {
      const group = routes.memberGroup(request.text('clusterName'), request.text('brokerName'))
      return { body: encodeBrokerMemberGroup(group) }
    },
  }
}

/** The response lists the brokers of this name: a master sends requests to its slaves, and they to it. */
function handleRequest(
  request: Request,
  topics: TopicConfigTable,
  port: BrokerPort,
): Response | Promise<Response> {
  const registration = registrationOf(request, topics)
  const listed = (response: Response): Response =>
    port.direct.withListing(request, [registration.brokerName], response)
  const response = handleRegistration(registration, port)
  return response instanceof Promise ? response.then(listed) : listed(response)
}

function handleRegistration(registration: RegisteredBroker, port: BrokerPort): Response | Promise<Response> {
  const { brokerName } = registration
  const holder = port.holderOf(brokerName)
  if (holder) {
    const strangers = admitToGroup(registration, holder, [...port.routes.membersOf(brokerName)])
    if (!strangers) return groupRefusal(holder, registration, port)
    if (strangers.length > 0) {
      port.routes.unregister(strangers.map((address) => ({ brokerName, address })))
      port.log.warn(
        { brokerName, removed: strangers.join() },
        'removed the members of another Raft group of this name',
      )
    }
  }
  const conflict = port.routes.conflictOf(registration)
  return conflict ? registerAgainst(conflict, registration, port) : registerUnlessRefused(registration, port)
}

function register(registration: RegisteredBroker, port: BrokerPort): Response | Promise<Response> {
  const { clock, routes } = port
  const respond = (outcome: RegisterOutcome): Response => {
    logOutcome(port, registration, outcome)
    return registrationResponse(outcome, port.orderTopicConfs())
  }
  return registration.topics.topicConfigTable.size > TOPICS_AT_ONCE
    ? registerInSlices(registration, routes, clock).then(respond)
    : respond(routes.register(registration, clock.monoMs()))
}

/**
 * Registers a broker, unless it was refused before. A refused broker has another store and must not
 * get the name while the other broker restarts.
 */
function registerUnlessRefused(
  registration: RegisteredBroker,
  port: BrokerPort,
): Response | Promise<Response> {
  const holder = port.routes.refusedFor(registration)
  return holder === undefined ? register(registration, port) : refusal(holder, registration, port)
}

/**
 * Registers a broker whose name and id belong to another address. If that address does not respond,
 * it is the same broker before its restart, and the new address replaces it at once. If it
 * responds, both brokers are running, and the new one is refused. RocketMQ would accept it: the two
 * would replace each other again and again, and clients would see the messages of only one of them.
 */
async function registerAgainst(
  first: BrokerMember,
  registration: RegisteredBroker,
  port: BrokerPort,
): Promise<Response> {
  const { brokerAddr, brokerId, brokerName } = registration
  let holder: BrokerMember | undefined = first
  while (holder) {
    if (await isAlive(holder, registration, port)) return refusal(holder.address, registration, port)
    // meanwhile this broker may have registered again, or another running one may have registered
    const next = port.routes.conflictOf(registration)
    if (next === holder) {
      if (port.routes.refusedFor(registration) !== undefined) break
      const fields = { brokerName, brokerId, brokerAddr, silent: holder.address }
      port.log.info(fields, 'a broker that does not respond was replaced by another address')
      break
    }
    holder = next
  }
  return registerUnlessRefused(registration, port)
}

/**
 * RocketMQ brokers respond that the request code is not supported. TernMQ brokers log the
 * conflict.
 */
async function isAlive(
  { peerId }: BrokerMember,
  { brokerAddr, brokerId, brokerName, clusterName }: RegisteredBroker,
  { sendToPeer }: BrokerPort,
): Promise<boolean> {
  const extFields = { clusterName, brokerName, brokerId: String(brokerId), brokerAddr }
  try {
    await sendToPeer(peerId, { code: RequestCode.GET_BROKER_MEMBER_GROUP, extFields }, SILENT_MS_MAX)
    return true
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

function refusal(holder: string, registration: RegisteredBroker, { log, routes }: BrokerPort): Response {
  const { brokerAddr, brokerId, brokerName, clusterName } = registration
  // refused brokers try again regularly: log only the first time
  if (routes.addRefusal(registration, holder)) {
    const fields = { clusterName, brokerName, brokerId, brokerAddr, kept: holder }
    log.warn(fields, 'registration refused: another broker with this name and id is running')
  }
  return {
    code: ResponseCode.SYSTEM_ERROR,
    remark:
      `the name ${brokerName} with id ${brokerId} belongs to the broker at ${holder}: ` +
      (brokerId === 0
        ? 'set another brokerName for this broker, or make one of both a slave; then restart this broker'
        : 'set another brokerId for this broker, and restart it'),
    extFields: { heldBy: holder },
  }
}

function groupRefusal(
  holder: NameHolder,
  { brokerAddr, brokerName }: RegisteredBroker,
  { log, refusalLog = log }: BrokerPort,
): Response {
  refusalLog.warn(
    { brokerName, brokerAddr, kept: holder.id },
    'registration refused: another Raft group has this name',
  )
  return {
    code: ResponseCode.SYSTEM_ERROR,
    remark: `the name ${brokerName} belongs to Raft ${holderText(holder)}`,
  }
}

function brokerAddressOf(request: Request): BrokerAddress {
  return { brokerName: request.text('brokerName'), address: request.text('brokerAddr') }
}

function formOf(request: Request): RegistrationForm {
  return {
    compressed: request.boolean('compressed'),
    bodyCrc32: request.optionalInteger('bodyCrc32', 0),
    brokerVersion: request.version,
  }
}

function registrationOf(request: Request, topics: TopicConfigTable): RegisteredBroker {
  const brokerId = request.integer('brokerId')
  if (brokerId < 0) throw new MqError('invalidParameter', `brokerId ${brokerId} is negative`)
  return {
    clusterName: request.text('clusterName'),
    brokerName: request.text('brokerName'),
    brokerId,
    brokerAddr: request.text('brokerAddr'),
    haServerAddr: request.text('haServerAddr'),
    direct: directAddressOf(request),
    startId: request.optionalText('startId'),
    raftGroup: request.optionalText('raftGroup'),
    state: groupStateOf(request),
    formerHolder: request.optionalText('formerHolder'),
    lacksMessages: request.optionalText('lacksMessages') === 'true',
    deletedTopics: request.optionalText('deletedTopics')?.split(' '),
    zoneName: request.optionalText('__ZONE_NAME'),
    enableActingMaster:
      request.optionalText('enableActingMaster') === undefined
        ? undefined
        : request.boolean('enableActingMaster'),
    timeoutMs: request.optionalInteger('heartbeatTimeoutMillis', undefined),
    topics,
    peerId: request.peer.id,
  }
}

function registrationResponse(
  outcome: RegisterOutcome,
  confs: ReadonlyMap<string, string> | undefined,
): Response {
  // RocketMQ's text. Brokers log it and register again with all topics.
  if (outcome.status === 'refused')
    return { code: ResponseCode.SYSTEM_ERROR, remark: 'register broker failed' }
  const master = outcome.status === 'registered' ? outcome.master : undefined
  return {
    ...(master && { extFields: { haServerAddr: master.haServerAddr, masterAddr: master.address } }),
    ...(confs && { body: encodeKvTable(confs) }),
  }
}

function logOutcome(
  { log, refusalLog = log }: BrokerPort,
  registration: RegisteredBroker,
  outcome: RegisterOutcome,
): void {
  const { clusterName, brokerName, brokerId, brokerAddr, topics } = registration
  // a negative counter marks a part of the topics
  const count = topics.dataVersion.counter < 0 ? 'topicsInFirstPart' : 'topics'
  const fields = { clusterName, brokerName, brokerId, brokerAddr, [count]: topics.topicConfigTable.size }
  if (outcome.status === 'refused')
    refusalLog.warn(fields, 'registration of a single topic refused: the broker is not registered yet')
  else if (outcome.status === 'ignored') {
    refusalLog.warn(
      { ...fields, kept: outcome.keptAddress },
      'registration ignored: another address has this id and a newer state',
    )
  } else if (outcome.replaced !== undefined) {
    log.warn({ ...fields, replaced: outcome.replaced }, 'broker replaced another address with the same id')
  } else if (outcome.isFirst) log.info(fields, 'broker registered')
}
