import type { Connection, ConnectionEvents, Endpoint, TlsFacts } from '../base/host.ts'

/** Delegates every call to another connection. Subclasses override some of the calls. */
export class WrappedConnection implements Connection {
  remote: Endpoint
  local: Endpoint
  isRelayed: boolean
  protected readonly inner: Connection

  constructor(inner: Connection) {
    this.inner = inner
    this.remote = inner.remote
    this.local = inner.local
    this.isRelayed = inner.isRelayed ?? false
  }

  get isFromGroup(): boolean {
    return this.inner.isFromGroup ?? false
  }

  get tls(): TlsFacts | undefined {
    return this.inner.tls
  }

  whenTlsKnown(callback: () => void): void {
    if (this.inner.whenTlsKnown) this.inner.whenTlsKnown(callback)
    else callback()
  }

  onRelayStop(callback: () => void): void {
    this.inner.onRelayStop?.(callback)
  }

  get bufferedBytes(): number {
    return this.inner.bufferedBytes
  }

  start(events: ConnectionEvents): void {
    this.inner.start(events)
  }

  write(bytes: Buffer): boolean {
    return this.inner.write(bytes)
  }

  pause(): void {
    this.inner.pause()
  }

  resume(): void {
    this.inner.resume()
  }

  end(): void {
    this.inner.end()
  }

  destroy(resets?: boolean): void {
    this.inner.destroy(resets)
  }
}
