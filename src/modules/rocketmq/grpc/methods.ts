import type { Operation } from '../../../access/operation.ts'
import { consumingAccess, groupAccess, topicAccess } from '../../../auth/accesses.ts'
import type { Access } from '../../../auth/policy.ts'
import type { Broker } from '../../../broker/broker.ts'
import { parseRecallHandle } from '../../../protocol/message/recall-handle.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'
import type { Call } from './call.ts'
import type { ClientSessions } from './clients/client-sessions.ts'
import { syncLiteSubscription } from './clients/lite-subscription.ts'
import type { Resource, Settings } from './codec/generated/definition.ts'
import type { methods } from './codec/generated/service.ts'
import type { RawRequest } from './forwarding.ts'
import { groupOf, topicOf } from './names.ts'
import type { ReceiptCalls } from './receive/receipt-calls.ts'
import { brokerOfReceipt } from './receive/receipt-handle.ts'
import type { ReceiptRenewal } from './receive/receipt-renewal.ts'
import type { ReceiveCalls } from './receive/receive.ts'
import type { RouteCalls } from './routes.ts'
import { endTransaction } from './send/end-transaction.ts'
import { recallMessage } from './send/recall.ts'
import { commonTopicOf, type SendCalls } from './send/send.ts'
import { parseTransactionId } from './send/transaction-id.ts'
import { OK } from './status.ts'
import { StatusOnly, type StreamCall } from './stream-call.ts'

export type MethodName = keyof typeof methods
export type RequestOf<Name extends MethodName> = ReturnType<(typeof methods)[Name]['request']['read']>

/** Handles the calls of one gRPC method. If any function throws, the error becomes the response. */
export interface Handler<Request, Kind extends Call> extends Operation<Request> {
  permissions(request: Request): readonly Access[]
  /** The method's name in the audit log. Set only for lookups whose refusals are logged. */
  readonly lookup?: string
  handle(request: Request, call: Kind, raw: RawRequest): void | Promise<void>
  /** Returns the broker that stores the message to which a call refers. Without a result, the call stays here. */
  ownerOf?(request: Request): {
    readonly brokerName: string | undefined
    readonly topic: Resource | undefined
  }
}

export type Handlers<Kind extends Call> = { readonly [Name in MethodName]?: Handler<RequestOf<Name>, Kind> }

export interface HandlerParts {
  readonly broker: Broker
  readonly routes: RouteCalls
  readonly sends: SendCalls
  readonly receives: ReceiveCalls
  readonly receipts: ReceiptCalls
  readonly renewal: ReceiptRenewal
  readonly sessions: ClientSessions
}

/** Returns the handlers of the methods that other brokers may forward. */
export function messageHandlers({ broker, receipts, sends }: HandlerParts): Handlers<Call> {
  const ownerOf = ({ receiptHandle, topic }: { receiptHandle: string; topic: Resource | undefined }) => ({
    brokerName: brokerOfReceipt(receiptHandle),
    topic,
  })
  return {
    SendMessage: {
      skipsBarrier: true,
      permissions: ({ messages }) => sendPermissions(commonTopicOf(messages)),
      handle: (request, call, raw) => sends.send(request, call, raw),
    },
    EndTransaction: {
      permissions: producePermissions,
      ownerOf: ({ topic, transactionId }) => ({
        brokerName: parseTransactionId(transactionId).brokerName,
        topic,
      }),
      handle: (request, call) => endTransaction(broker, request, call),
    },
    RecallMessage: {
      permissions: producePermissions,
      ownerOf: ({ recallHandle, topic }) => ({
        brokerName: parseRecallHandle(recallHandle).brokerName,
        topic,
      }),
      handle: (request, call) => recallMessage(broker, request, call),
    },
    AckMessage: {
      permissions: consumePermissions,
      ownerOf: ({ entries, topic }) => ({
        brokerName: brokerOfReceipt(entries[0]?.receiptHandle ?? ''),
        topic,
      }),
      handle: (request, call) => receipts.ack(request, call),
    },
    ChangeInvisibleDuration: {
      permissions: consumePermissions,
      ownerOf,
      handle: (request, call) => receipts.changeInvisible(request, call),
    },
    ForwardMessageToDeadLetterQueue: {
      permissions: consumePermissions,
      ownerOf,
      handle: (request, call) => receipts.deadLetter(request, call),
    },
  }
}

/** Returns the handlers of the methods that are never forwarded, except Telemetry. */
export function clientHandlers({
  broker,
  receives,
  renewal,
  routes,
  sessions,
}: HandlerParts): Handlers<StreamCall> {
  return {
    QueryRoute: {
      lookup: 'GRPC_QUERY_ROUTE',
      permissions: ({ topic }) => [topicAccess(topicOf(topic), ['Pub', 'Sub'])],
      handle: (request, call) => routes.queryRoute(request, call),
    },
    QueryAssignment: {
      permissions: consumePermissions,
      handle: (request, call) => routes.queryAssignment(request, call),
    },
    ReceiveMessage: {
      permissions: ({ group, messageQueue }) => consumePermissions({ group, topic: messageQueue?.topic }),
      handle: (request, call) => receives.receive(request, call),
    },
    SyncLiteSubscription: {
      permissions: consumePermissions,
      handle: (request, call) => syncLiteSubscription({ broker, sessions }, request, call),
    },
    Heartbeat: {
      permissions: membershipPermissions,
      handle: (request, call) => sessions.heartbeat(request, call),
    },
    NotifyClientTermination: {
      permissions: membershipPermissions,
      handle: ({ group }, call) => {
        if (group) broker.feature(rocketmqModel).lite.subscriptions.end(group.name, call.caller.clientId)
        sessions.terminated(call.caller)
        renewal.releaseClient(call.caller.key)
        call.respond(StatusOnly, { status: OK })
      },
    },
  }
}

/** Returns the permissions that a client needs for its settings. */
export function settingsAccesses({ publishing, subscription }: Settings): Access[] {
  const group = subscription?.group
  return [
    ...(publishing?.topics ?? []).flatMap((topic) => producePermissions({ topic })),
    ...membershipPermissions({ group }),
    ...(subscription?.subscriptions ?? []).flatMap(({ topic }) => consumePermissions({ group, topic })),
  ]
}

/** The permissions for a send. A group's retry or dead-letter topic also requires `Sub`, as with remoting. */
function sendPermissions(topic: string): Access[] {
  const access = topicAccess(topic, ['Pub'])
  return access.resource.type === 'Group' ? [access, topicAccess(topic, ['Sub'])] : [access]
}

function producePermissions({ topic }: { topic: Resource | undefined }): Access[] {
  return [topicAccess(topicOf(topic), ['Pub'])]
}

function consumePermissions({
  group,
  topic,
}: {
  group: Resource | undefined
  topic: Resource | undefined
}): Access[] {
  return consumingAccess(topicOf(topic), groupOf(group), ['Sub'])
}

function membershipPermissions({ group }: { group: Resource | undefined }): Access[] {
  return group?.name ? [groupAccess(groupOf(group), ['Sub'])] : []
}
