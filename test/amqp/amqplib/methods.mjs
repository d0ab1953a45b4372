// Methods that amqplib can encode but has no function for, and its errors as text.

/** Sends a method, and returns the fields of the response. */
export function call(channel, classId, methodId, fields = {}) {
  const id = (classId << 16) | methodId
  return channel.rpc(id, fields, id + 1)
}

export const tx = {
  select: (channel) => call(channel, 90, 10),
  commit: (channel) => call(channel, 90, 20),
  rollback: (channel) => call(channel, 90, 30),
}

/** The close of a channel as `CODE CLASS.METHOD TEXT`, or that of a connection as `CODE TEXT`. */
export function closeText({ code, classId, methodId, message }) {
  const text = /with message "(.*)"$/s.exec(message)?.[1] ?? message
  return message.startsWith('Channel') ? `${code} ${classId}.${methodId} ${text}` : `${code} ${text}`
}
