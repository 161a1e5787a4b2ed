package sim

var unfencedMistakes = []mistake{}
