// Re-exported for layers that may not import `node:net`. `isIP` opens no socket.
export { isIP } from 'node:net'
