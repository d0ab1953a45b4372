import { PRIORITY_PROPERTY, PropertyName } from '../../../protocol/message/message-properties.ts'
import { LITE_TOPIC_PROPERTY } from '../../../protocol/model/lite-names.ts'

/** Stored properties that are not user properties. gRPC clients can neither set nor see them. */
export const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set([
  ...Object.values(PropertyName),
  PRIORITY_PROPERTY,
  LITE_TOPIC_PROPERTY,
])
