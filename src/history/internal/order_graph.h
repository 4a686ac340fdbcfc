// What must stand before what, and whether that goes round in a circle.
#pragma once

#include <cstdint>
#include <vector>

namespace kvstore::history::internal {

class OrderGraph {
public:
    using Node = std::uint32_t;

    Node add_node();
    void add_edge(Node before, Node after) { after_[before].push_back(after); }

    // For each node the number of its component: those with the same stand in circles together.
    [[nodiscard]] std::vector<std::uint32_t> components() const;
    // A shortest circle through `node`, beginning with it; empty where there is none.
    [[nodiscard]] std::vector<Node> find_circle(Node node) const;

private:
    std::vector<std::vector<Node>> after_;
};

}  // namespace kvstore::history::internal
