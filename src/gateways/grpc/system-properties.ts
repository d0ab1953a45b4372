import { PRIORITY_PROPERTY, PropertyName } from '../../protocol/message/message-properties.ts'

/** Properties of the log that are no user properties. gRPC clients can neither set them nor see them. */
export const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set([
  ...Object.values(PropertyName),
  PRIORITY_PROPERTY,
])
