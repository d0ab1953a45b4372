import type { ServerHttp2Stream } from 'node:http2'

/**
 * Lets a client send only what the window of a stream still allows. That arrives as usual. A paused stream would
 * keep it instead: an object for each frame, however small, and each with the whole chunk that it came in.
 * @returns the function that opens the window again
 */
export function closeWindow(stream: ServerHttp2Stream): () => void {
  const read = stream._read
  // the window closes with a pause, and opens when the stream asks for more
  stream._read = (): void => undefined
  stream.pause().resume()
  return () => {
    stream._read = read
    if (!stream.destroyed) stream._read(0)
  }
}
