import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import { SendResponses, type SendResponseWriter } from './send-responses.ts'

/** Per-connection state for the send hot path. */
export class ConnectionState {
  /** The client's address and port, encoded as in a log record. */
  readonly bornHost: Buffer
  readonly responses: SendResponses
  /** Topic of the last send, which is usually the topic of the next one as well. */
  lastTopic: Topic | undefined

  private constructor(connection: RemotingConnection, writer: SendResponseWriter) {
    this.bornHost = hostBytes({ ip: connection.remote.host, port: connection.remote.port })
    this.responses = new SendResponses(connection, writer)
  }

  static of(connection: RemotingConnection, writer: SendResponseWriter): ConnectionState {
    const known = connection.attachment
    if (known instanceof ConnectionState) return known
    const peer = new ConnectionState(connection, writer)
    connection.attachment = peer
    return peer
  }
}
