import type { Net } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

/** What `ternmq doctor` needs to check the addresses that applications get. */
export type ToolConnections = Pick<RemotingClient, 'direct' | 'invokeAsListed'>

/** By `Client`. They are no member of it, as they are not published. */
export const toolConnections = new WeakMap<object, ToolConnections>()

/** By `Client`, for tools that were given TLS: the network with their certificates. */
export const toolTlsNets = new WeakMap<object, Net>()
