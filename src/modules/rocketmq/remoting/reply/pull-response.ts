import type { MqError } from '../../../../base/errors.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import type { PullStatus, ValidatedPull } from '../../model/pull/message-puller.ts'
import type { PullResult, PullWaiter } from '../../model/pull/pulls.ts'
import { ascii, type ByteConstant } from './ascii.ts'
import { fieldName, ReplyHeader } from './reply-header.ts'

/** Maximum size of a pull response without its messages. */
const HEADER_BYTES_MAX = 512

/** One header writer for all responses, which is safe because each is written without interruption. */
const header = new ReplyHeader()

/** Writes the response to one pull: the header, then the messages in the format of the log. */
export class PullResponse implements PullWaiter {
  readonly peer: RemotingConnection
  readonly permit: ReadPermit | undefined
  readonly #opaque: number

  constructor(peer: RemotingConnection, opaque: number, permit: ReadPermit | undefined) {
    this.peer = peer
    this.permit = permit
    this.#opaque = opaque
  }

  pulled(pull: ValidatedPull, status: PullStatus, result: PullResult): void {
    const { output, serializeType } = this.peer
    const bodyBytes = status === 'FOUND' ? result.slices.bytes : 0
    output.reserve(HEADER_BYTES_MAX + bodyBytes)
    const code = pullCodeOf(status, pull.request.queueOffset)
    const remark = remarks[status]
    header.begin(output.buffer, output.at, { code, opaque: this.#opaque, serializeType, remark })
    header.number(SUGGEST_BROKER, pull.nextBrokerId)
    header.number(GROUP_SYS_FLAG, pull.group.groupSysFlag)
    header.number(NEXT_OFFSET, result.nextBeginOffset)
    header.number(MAX_OFFSET, result.maxOffset)
    header.number(MIN_OFFSET, result.minOffset)
    header.number(TOPIC_SYS_FLAG, pull.topic.config.topicSysFlag)
    header.end(bodyBytes)
    output.at = bodyBytes > 0 ? result.slices.copyTo(output.buffer, header.at) : header.at
    this.peer.markDirty()
  }

  failed(error: MqError): void {
    this.peer.respond(this.#opaque, { code: responseCodeOf(error.kind), remark: error.message })
  }
}

/** Returns the response code for the result of a read (docs/protocol/requests.md#pull). */
export function pullCodeOf(status: PullStatus, queueOffset: number): number {
  switch (status) {
    case 'FOUND':
      return ResponseCode.SUCCESS
    case 'NO_MATCHED_MESSAGE':
    case 'MESSAGE_WAS_REMOVING':
      return ResponseCode.PULL_RETRY_IMMEDIATELY
    case 'OFFSET_OVERFLOW_ONE':
    case 'NOT_COPIED':
    case 'loading':
      return ResponseCode.PULL_NOT_FOUND
    case 'NO_MESSAGE_IN_QUEUE':
      return queueOffset === 0 ? ResponseCode.PULL_NOT_FOUND : ResponseCode.PULL_OFFSET_MOVED
    case 'OFFSET_OVERFLOW_BADLY':
    case 'OFFSET_TOO_SMALL':
    case 'OFFSET_RESET':
      return ResponseCode.PULL_OFFSET_MOVED
  }
}

const remarks: Readonly<Record<PullStatus, ByteConstant>> = {
  FOUND: ascii('FOUND'),
  NO_MATCHED_MESSAGE: ascii('NO_MATCHED_MESSAGE'),
  MESSAGE_WAS_REMOVING: ascii('MESSAGE_WAS_REMOVING'),
  OFFSET_OVERFLOW_ONE: ascii('OFFSET_OVERFLOW_ONE'),
  OFFSET_OVERFLOW_BADLY: ascii('OFFSET_OVERFLOW_BADLY'),
  OFFSET_TOO_SMALL: ascii('OFFSET_TOO_SMALL'),
  NO_MESSAGE_IN_QUEUE: ascii('NO_MESSAGE_IN_QUEUE'),
  OFFSET_RESET: ascii('OFFSET_RESET'),
  NOT_COPIED: ascii('OFFSET_OVERFLOW_ONE'),
  loading: ascii('NO_MESSAGE_IN_QUEUE'),
}

const SUGGEST_BROKER = fieldName('suggestWhichBrokerId')
const GROUP_SYS_FLAG = fieldName('groupSysFlag')
const NEXT_OFFSET = fieldName('nextBeginOffset')
const MAX_OFFSET = fieldName('maxOffset')
const MIN_OFFSET = fieldName('minOffset')
const TOPIC_SYS_FLAG = fieldName('topicSysFlag')
