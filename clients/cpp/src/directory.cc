#include "directory.h"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

namespace kvstore::detail {

Directory::Directory(Loop& loop, const Settings& settings, Task on_change)
    : loop_(loop), settings_(settings), on_change_(std::move(on_change)) {
    for (const Endpoint& endpoint : settings.endpoints) {
        names_[endpoint.text()].route = {.target = endpoint, .is_given = true};
    }
}

void Directory::refresh(Duration age) {
    for (auto& [key, name] : names_) {
        if (name.resolved_at < Clock::now() - age) {
            look_up(key, name);
        }
    }
}

bool Directory::is_proxied(const Name& name) const {
    return settings_.proxy && settings_.proxy->serves(name.route.target);
}

void Directory::look_up(const std::string& key, Name& name) {
    const Endpoint endpoint = is_proxied(name) ? settings_.proxy->endpoint : name.route.target;
    name.resolved_at = Time::max();
    if (const auto numeric = resolve(endpoint, Lookup::kNumeric); numeric.ok()) {
        name.addresses = *numeric;
        return;
    }
    // A lookup cannot be interrupted, so close() does not wait for it. A closed
    // mailbox drops the answer, and `this` is not used then.
    try {
        std::thread([this, key, endpoint, mailbox = loop_.mailbox()] {
            mailbox->post([this, key, found = resolve(endpoint, Lookup::kBlocking)] {
                on_resolved(key, found);
            });
        }).detach();
    } catch (const std::system_error& failure) {
        on_resolved(key, Error{.message = std::string("cannot start a lookup: ") + failure.what()});
    }
}

void Directory::on_resolved(const std::string& key, const Result<std::vector<Address>>& addresses) {
    const auto found = names_.find(key);
    if (found == names_.end()) {
        return;
    }
    found->second.resolved_at = Clock::now();
    if (addresses.ok()) {
        found->second.addresses = *addresses;
    } else {
        found->second.problem = addresses.error().message;
    }
    loop_.defer(on_change_);
}

void Directory::set_members(std::vector<Member> members) {
    constexpr std::size_t kNamesMax = 256;
    members_ = std::move(members);
    std::erase_if(names_, [this](const auto& entry) {
        return !entry.second.route.is_given &&
               std::ranges::count(members_, entry.first, &Member::address) == 0;
    });
    for (const Member& member : members_) {
        // A single node is reached already. Behind a forwarded port, the address that
        // it lists may belong to another store that looks the same.
        const auto endpoint = Endpoint::parse(member.address);
        if (endpoint.ok() && members_.size() > 1 && names_.size() < kNamesMax) {
            Route& route = names_[endpoint->text()].route;
            route.target = *endpoint;
            route.zone = member.zone;
        }
    }
    loop_.defer(on_change_);
}

std::map<std::string, Route> Directory::routes() const {
    std::map<std::string, Route> routes;
    for (const auto& [key, name] : names_) {
        for (const Address& address : name.addresses) {
            Route& route =
                routes[is_proxied(name) ? key + " through " + address.text : address.text];
            route.address = address;
            route.zone = name.route.zone.empty() ? route.zone : name.route.zone;
            if (!route.is_given) {
                route.target = name.route.target;
                route.is_given = name.route.is_given;
            }
        }
    }
    return routes;
}

std::string Directory::problems() const {
    std::string text;
    for (const auto& [key, name] : names_) {
        if (name.addresses.empty()) {
            text.append("; ").append(key).append(": ").append(name.problem);
        }
    }
    return text;
}

}  // namespace kvstore::detail
