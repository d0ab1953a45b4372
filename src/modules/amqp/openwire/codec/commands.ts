// The OpenWire commands, with their fields in wire order. Client-only commands omit unused trailing fields.
import {
  byte,
  bytes,
  destinations,
  exactLong,
  flag,
  int,
  long,
  oneOf,
  optional,
  path,
  required,
  shape,
  since,
  string,
  throwable,
} from './shape.ts'
import { ID_TYPES, MESSAGE_TYPES, TEXT_VIEW_VERSION } from './type-codes.ts'

/** The magic number in the OpenWire handshake: `ActiveMQ` in ASCII. */
export const MAGIC = 0x4163_7469_7665_4d51n

export const ACK_TYPES = {
  delivered: 0,
  poison: 1,
  consumed: 2,
  redelivered: 3,
  individual: 4,
  unmatched: 5,
  expired: 6,
} as const

/** The `TransactionInfo` types of local transactions. All others belong to XA. */
export const TRANSACTION_STEPS = { begin: 0, commit: 2, rollBack: 4 } as const

const CONNECTION_ID = shape(ID_TYPES.connection, { connection: string })
const SESSION_ID = shape(121, { connection: string, session: long })
export const CONSUMER_ID = shape(ID_TYPES.consumer, { connection: string, session: long, value: long })
export const PRODUCER_ID = shape(ID_TYPES.producer, { connection: string, value: long, session: long })

const command = { commandId: int, needsResponse: flag }
const connectionId = optional(CONNECTION_ID)
const consumerId = required(CONSUMER_ID)
const producerId = required(PRODUCER_ID)
const messageId = optional(
  shape(ID_TYPES.message, {
    textView: since(TEXT_VIEW_VERSION, string),
    producerId,
    sequence: long,
    brokerSequence: exactLong,
  }),
)
export const XA_ID = shape(ID_TYPES.xa, { format: int, global: bytes, branch: bytes })
const transactionId = oneOf({ local: shape(ID_TYPES.transaction, { value: long, connectionId }), xa: XA_ID })

export const WIRE_FORMAT_INFO = shape(1, { magic: exactLong, version: int, options: bytes })
export const BROKER_INFO = shape(2, {
  ...command,
  brokerId: required(shape(124, { value: string })),
  url: string,
  peers: path,
  name: string,
  isSlave: flag,
  isMaster: flag,
  isFaultTolerant: flag,
  isDuplex: since(2, flag),
  isNetwork: since(2, flag),
  connection: since(2, long),
  uploadUrl: since(3, string),
  networkProperties: since(3, string),
})
export const CONNECTION_INFO = shape(3, {
  ...command,
  connectionId,
  clientId: string,
  password: string,
  user: string,
  path,
  isMasterConnector: flag,
  isManageable: flag,
  isClientMaster: since(2, flag),
  hasFailover: since(6, flag),
})
export const SESSION_INFO = shape(4, command)
export const CONSUMER_INFO = shape(5, {
  ...command,
  consumerId,
  isBrowser: flag,
  destinations,
  prefetch: int,
  pendingMax: int,
  isAsync: flag,
  selector: string,
  clientId: since(10, string),
  subscription: string,
  isNoLocal: flag,
  isExclusive: flag,
  isRetroactive: flag,
  priority: byte,
})
export const PRODUCER_INFO = shape(6, {
  ...command,
  producerId,
  destinations,
  path,
  isAsync: since(2, flag),
  windowBytes: since(3, int),
})
export const TRANSACTION_INFO = shape(7, { ...command, connectionId, transactionId, step: byte })
export const DESTINATION_INFO = shape(8, {
  ...command,
  connectionId,
  destinations,
  isRemoval: flag,
  timeoutMs: long,
  path,
})
export const REMOVE_SUBSCRIPTION = shape(9, { ...command, connectionId, name: string })
export const KEEP_ALIVE = shape(10, command)
export const SHUTDOWN = shape(11, command)
export const REMOVE_INFO = shape(12, {
  ...command,
  id: oneOf({ connection: CONNECTION_ID, session: SESSION_ID, consumer: CONSUMER_ID, producer: PRODUCER_ID }),
  lastDelivered: since(5, exactLong),
})
export const FLUSH = shape(15, command)
export const CONNECTION_ERROR = shape(16, { ...command, exception: throwable, connectionId })
export const CONSUMER_CONTROL = shape(17, {
  ...command,
  destinations: since(6, destinations),
  closes: flag,
  consumerId,
  prefetch: int,
  flushes: since(2, flag),
  starts: since(2, flag),
  stops: since(2, flag),
})
export const CONNECTION_CONTROL = shape(18, command)
export const PRODUCER_ACK = shape(19, { ...command, producerId, size: int })
export const MESSAGE_PULL = shape(20, { ...command, consumerId, destinations, timeoutMs: long })
export const MESSAGE_ACK = shape(22, {
  ...command,
  destinations,
  transactionId,
  consumerId,
  kind: byte,
  first: messageId,
  last: messageId,
  count: int,
})
export const MESSAGE = shape(MESSAGE_TYPES.none, {
  ...command,
  producerId,
  destinations,
  transactionId,
  originalDestinations: destinations,
  messageId,
  originalTransactionId: transactionId,
  groupId: string,
  groupSequence: int,
  correlationId: string,
  isPersistent: flag,
  expiresMs: long,
  priority: byte,
  replyTo: destinations,
  timestampMs: long,
  type: string,
  content: bytes,
  properties: bytes,
  advisory: optional(DESTINATION_INFO),
  target: optional(CONSUMER_ID),
  isCompressed: flag,
  redeliveries: int,
  path,
  arrival: long,
  userId: string,
  isFromBridge: flag,
  isDroppable: since(2, flag),
  cluster: since(3, path),
  brokerInMs: since(3, long),
  brokerOutMs: since(3, long),
  isFirstOfGroup: since(10, flag),
})
export const MESSAGE_DISPATCH = shape(21, {
  ...command,
  consumerId,
  destinations,
  message: oneOf<Record<string, Partial<ReturnType<typeof MESSAGE.read>>>>(
    Object.fromEntries(Object.entries(MESSAGE_TYPES).map(([kind, type]) => [kind, { ...MESSAGE, type }])),
  ),
  redeliveries: int,
})
export const RESPONSE = shape(30, { ...command, correlationId: int })
export const EXCEPTION_RESPONSE = shape(31, { ...command, correlationId: int, exception: throwable })
