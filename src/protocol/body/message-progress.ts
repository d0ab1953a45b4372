import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** What a broker knows about one group and one message: the response to TERN_GET_MESSAGE_PROGRESS. */
export interface MessageProgress {
  /** Next offset of the group in the queue. */
  readonly committed?: number | undefined
  /** Offset of the group's last pull. The messages before it have been delivered to a member. */
  readonly pulled?: number | undefined
  /** Offset at which the group began to consume the queue, if it began after the broker's start. */
  readonly began?: number | undefined
  /** Time until which a member holds the popped message. */
  readonly heldUntilMs?: number | undefined
  /** Time of the offset reset that made the group skip the message. */
  readonly resetMs?: number | undefined
  /** The group's filter expression for the topic; the last known one if the group has no members. */
  readonly expression?: string | undefined
  readonly expressionType?: string | undefined
  /** Whether the group has changed its filter after the message. `expression` is then the earlier one, if known. */
  readonly isFilterEarlier?: boolean | undefined
  /** Whether the group may consume at all. */
  readonly isEnabled?: boolean | undefined
  /** Whether the group may read the topic. */
  readonly isReadable?: boolean | undefined
  /** Whether the broker has a key index, so that copies of the message can be found by its id. */
  readonly hasIndex?: boolean | undefined
  /** Other topics in which the group has offsets. A rescue command may have copied the message to one of them. */
  readonly otherTopics?: readonly string[] | undefined
}

export function encodeMessageProgress(progress: MessageProgress): Buffer {
  return fastJsonBytes({ ...progress })
}

/** @throws MqError badBody */
export function decodeMessageProgress(body: Buffer): MessageProgress {
  const fields = JsonFields.ofBody(body, 'message progress')
  return {
    committed: fields.optionalInteger('committed'),
    pulled: fields.optionalInteger('pulled'),
    began: fields.optionalInteger('began'),
    heldUntilMs: fields.optionalInteger('heldUntilMs'),
    resetMs: fields.optionalInteger('resetMs'),
    expression: fields.optionalText('expression'),
    expressionType: fields.optionalText('expressionType'),
    isFilterEarlier: fields.flag('isFilterEarlier', false),
    isEnabled: fields.has('isEnabled') ? fields.flag('isEnabled') : undefined,
    isReadable: fields.flag('isReadable'),
    hasIndex: fields.flag('hasIndex'),
    otherTopics: fields.has('otherTopics') ? fields.texts('otherTopics') : undefined,
  }
}
