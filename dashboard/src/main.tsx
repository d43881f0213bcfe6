// main.tsx - begins.
import { render } from 'preact'
import { App } from './app'
import { lookForManual } from './base/manual-missing'
import './style.css'

lookForManual()
render(<App />, document.getElementById('app')!)
