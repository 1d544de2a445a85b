# Each way in which the present programs behave differently from the last release: see README.md.
