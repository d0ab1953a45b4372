import type { Net } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

/** What `ternmq doctor` needs to check the addresses that applications get. */
export type ToolConnections = Pick<RemotingClient, 'direct' | 'invokeAtExactAddress'>

/** The connections of each `Client`. They are kept here so that they are not part of its public API. */
export const toolConnections = new WeakMap<object, ToolConnections>()

/** For each tool's `Client` that uses TLS: the network layer with its certificates. */
export const toolTlsNets = new WeakMap<object, Net>()
