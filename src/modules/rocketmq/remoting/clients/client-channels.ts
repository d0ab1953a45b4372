import { MqError } from '../../../../base/errors.ts'
import type { CommandParts, RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'

/** Sends requests from the broker to its clients, on the connections of their heartbeats. */
export class ClientChannels {
  readonly #connections: ReadonlyMap<number, RemotingConnection>

  constructor(connections: ReadonlyMap<number, RemotingConnection>) {
    this.#connections = connections
  }

  /** Sends a request without a response. Does nothing if the connection is closed. */
  sendOneway(connectionId: number, command: Omit<CommandParts, 'opaque' | 'flag'>): void {
    this.#connections.get(connectionId)?.sendOneway(command)
  }

  /** @throws MqError connectionLost, timeout */
  async invoke(
    connectionId: number,
    command: Omit<CommandParts, 'opaque'>,
    timeoutMs: number,
  ): Promise<RemotingCommand> {
    const connection = this.#connections.get(connectionId)
    if (!connection) throw new MqError('connectionLost', `connection ${connectionId} is closed`)
    return connection.invoke(command, timeoutMs)
  }

  close(connectionId: number): void {
    this.#connections.get(connectionId)?.destroy()
  }
}
