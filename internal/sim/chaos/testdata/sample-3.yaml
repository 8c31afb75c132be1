seed: 3
breaks: [Truthful/balanced, Truthful/command, Truthful/advice, Truthful/full, Calm/moves]
