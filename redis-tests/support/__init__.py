"""What the black-box tests share: servers, clusters, clients and comparisons."""
