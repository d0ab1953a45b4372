// The build compiles all JSX of the page to these functions. So no text is shown without `visible`, while values stay as they are.
import type { ElementType, Key, ReactElement } from 'react'
import * as react from 'react/jsx-runtime'

/** These reorder the text after them, so that `fdp.exe` can read `exe.pdf`. Right-to-left scripts need none of them. */
const REORDERING = /[\u202a-\u202e\u2066-\u2069]/g

type Create = (type: ElementType, props: { readonly children?: unknown }, key?: Key) => ReactElement

export const { Fragment } = react

export const jsx: Create = (type, props, key) => react.jsx(type, withVisibleText(props), key)

export const jsxs: Create = (type, props, key) => react.jsxs(type, withVisibleText(props), key)

function withVisibleText(props: { readonly children?: unknown }): object {
  return props.children === undefined ? props : { ...props, children: visible(props.children) }
}

/** Writes such characters as escapes, like the command line. */
function visible(child: unknown): unknown {
  if (Array.isArray(child)) return child.map(visible)
  if (typeof child !== 'string') return child
  return child.replace(REORDERING, (mark) => `\\u${mark.charCodeAt(0).toString(16)}`)
}
